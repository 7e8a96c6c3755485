package wire

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
)

// ErrOtherNode says that another node than the one that was meant answers at its address.
var ErrOtherNode = errors.New("another node answers at its address")

// CheckNode tells whether the node that was meant is at the other end of a connection that [Dial] has
// opened: [ErrOtherNode] if it is not. A host whose disks were emptied is another node, at the address
// of the one that it was. Of connections without TLS, which only tests have, nothing is known.
func CheckNode(conn net.Conn, node string) error {
	c, ok := conn.(*tls.Conn)
	if !ok {
		return nil
	}
	state := c.ConnectionState()
	if is := PeerName(&state); is != node {
		return fmt.Errorf("%w: %s, not %s", ErrOtherNode, is, node)
	}
	return nil
}
