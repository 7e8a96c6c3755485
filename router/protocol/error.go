package protocol

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"
)

// Error is an ERR packet.
type Error struct {
	Code    uint16
	State   string
	Message string
}

func (e *Error) Error() string { return fmt.Sprintf("error %d: %s", e.Code, e.Message) }

// ParseError decodes an ERR packet, as far as it is complete.
func ParseError(packet []byte) *Error {
	d := decoder{rest: packet}
	d.bytes(1)
	e := &Error{Code: uint16(d.fixed(2))}
	if len(d.rest) >= 6 && d.rest[0] == '#' {
		e.State = string(d.bytes(6)[1:])
	}
	e.Message = string(d.rest)
	return e
}

// SendError sends an ERR packet. One that replaces the greeting has no SQLSTATE.
func (c *Conn) SendError(e *Error) error {
	p := le.AppendUint16([]byte{mysql.ERR_HEADER}, e.Code)
	if c.Capabilities&mysql.CLIENT_PROTOCOL_41 != 0 {
		p = append(append(p, '#'), cmp.Or(e.State, mysql.DEFAULT_MYSQL_STATE)...)
	}
	return c.Send(append(p, e.Message...))
}

// Errorf returns an error of the router's own, with the SQLSTATE that MySQL has for the code.
func Errorf(code uint16, format string, args ...any) *Error {
	return &Error{Code: code, State: mysql.MySQLState[code], Message: RouterPrefix + fmt.Sprintf(format, args...)}
}

// RouterPrefix begins each text that the router, and not the server, has written.
const RouterPrefix = "ha router: "

// FromRouter reports whether the router has written any part of the message.
func (e *Error) FromRouter() bool { return strings.Contains(e.Message, RouterPrefix) }
