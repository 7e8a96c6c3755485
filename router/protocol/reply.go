package protocol

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/go-mysql-org/go-mysql/mysql"
)

// ComStmtBulkExecute is MariaDB's command that executes a prepared statement for many rows.
const ComStmtBulkExecute byte = 0xfa

// statusReadOnly is the status flag of a read-only transaction.
const statusReadOnly = 0x2000

// Reply summarizes a server's whole answer to one command.
type Reply struct {
	// Begun is true once any part of the answer has been passed on.
	Begun bool
	// Err is the error that ended the answer, or nil.
	Err *Error
	// Status is the last status that the server sent, if HasStatus is true. An error has none.
	Status    uint16
	HasStatus bool
	// Warned is true if any result had warnings.
	Warned bool
	// InsertID is the last insert ID in any result, or 0.
	InsertID uint64
	// ResultSet is true if the answer had a result set.
	ResultSet bool
	// RowCount is what ROW_COUNT() returns after the last result.
	RowCount int64
	// Peeked is true if [Options.PeekRow] has found a row, One if its value was 1, and Zero if it was 0 or NULL.
	Peeked, One, Zero bool
	// Unreported is true if the last result announced a change of the session's state but did not describe it.
	Unreported bool
	// Statement and Parameters are the server's ID and the number of parameters of a newly prepared statement.
	Statement  uint32
	Parameters int

	// Columns and Rows are kept only for the router's own queries. A NULL value is nil.
	Columns []Column
	Rows    [][][]byte

	tracked []byte
}

// Column is the type of a column in a result set.
type Column struct {
	Type     byte
	Unsigned bool
}

// Options say how an answer is passed on.
type Options struct {
	// StatementID is given to the client if the command prepares a statement.
	StatementID uint32
	// HideGTIDs removes the reports of GTIDs, for a client that has not asked for them.
	HideGTIDs bool
	// ReadOnly hides the read-only transaction that the router has put around the command. If the command tries to write,
	// Relay returns [ErrWrites] and does not pass the server's error on.
	ReadOnly bool
	// InTransaction shows the client an open transaction, whatever the server says.
	InTransaction bool
	// PeekRow reads the value of a result that has one row and one column.
	PeekRow bool
}

// ErrWrites means that a statement cannot run in a read-only transaction.
var ErrWrites = errors.New("the statement is not a plain read")

// Relay copies the answer to a command from a server to a client, and summarizes it in r. The end of the answer stays in
// the client's buffer.
func (r *Reply) Relay(command byte, server, client *Conn, o Options) error {
	*r = Reply{tracked: r.tracked[:0]}
	server.grow()
	server.downstream = client
	err := replyReader{r, o, server, client}.read(command)
	server.downstream = nil
	server.Shrink()
	return err
}

// maxPipelined is how many bytes of commands are sent before their answers are read. It is less than a socket's buffer,
// so that both ends cannot block in a write.
const maxPipelined = 8 << 10

// Do runs commands of the router's own, with as few round trips as possible. If the server rejects one, Do returns the
// first such [*Error], and the connection remains usable.
func (c *Conn) Do(commands ...[]byte) ([]Reply, error) {
	replies := make([]Reply, len(commands))
	for sent, done := 0, 0; done < len(commands); {
		for size := 0; sent < len(commands) && (size == 0 || size+len(commands[sent]) <= maxPipelined); sent++ {
			c.WriteCommand(commands[sent])
			size += headerSize + len(commands[sent])
		}
		if err := c.Flush(); err != nil {
			return nil, err
		}
		for ; done < sent; done++ {
			if err := replies[done].Relay(commands[done][0], c, nil, Options{}); err != nil {
				return nil, err
			}
		}
	}
	for _, r := range replies {
		if r.Err != nil {
			return replies, r.Err
		}
	}
	return replies, nil
}

// Command encodes a command whose only argument is a text.
func Command(command byte, text string) []byte { return append([]byte{command}, text...) }

// Query encodes COM_QUERY.
func Query(sql string) []byte { return Command(mysql.COM_QUERY, sql) }

// replyReader follows the packets of one answer. client is nil if the command was the router's own.
type replyReader struct {
	*Reply
	Options
	server, client *Conn
}

func (r replyReader) read(command byte) error {
	switch command {
	case mysql.COM_STMT_CLOSE, mysql.COM_STMT_SEND_LONG_DATA:
		return nil
	case mysql.COM_STATISTICS:
		_, err := r.pass()
		return err
	case mysql.COM_STMT_PREPARE:
		return r.prepared()
	case mysql.COM_FIELD_LIST, mysql.COM_STMT_FETCH, mysql.COM_BINLOG_DUMP, mysql.COM_BINLOG_DUMP_GTID:
		return r.rows()
	}
	for {
		if err := r.result(command); err != nil || r.Err != nil || r.Status&mysql.SERVER_MORE_RESULTS_EXISTS == 0 {
			return err
		}
	}
}

// pass reads a whole packet and passes it on.
func (r replyReader) pass() ([]byte, error) {
	packet, err := r.server.ReadPacket(maxFrame)
	if err == nil && r.client != nil {
		r.Begun = true
		r.client.WritePacket(packet)
	}
	return packet, err
}

func (r replyReader) sendsEOF() bool { return r.server.Capabilities&mysql.CLIENT_DEPRECATE_EOF == 0 }

func (r replyReader) result(command byte) error {
	first, _, err := r.server.peek()
	switch {
	case err != nil:
		return err
	case first == mysql.OK_HEADER || first == mysql.EOF_HEADER || first == mysql.ERR_HEADER:
		return r.end()
	case first == mysql.LocalInFile_HEADER:
		return r.localFile()
	}
	header, err := r.pass()
	if err != nil {
		return err
	}
	r.ResultSet = true
	d := decoder{rest: header}
	if err := r.columns(d.number()); err != nil || r.Err != nil {
		return err
	}
	if command == mysql.COM_STMT_EXECUTE && r.sendsEOF() && r.Status&mysql.SERVER_STATUS_CURSOR_EXISTS != 0 {
		return nil // the rows come with COM_STMT_FETCH
	}
	return r.rows()
}

// end reads the OK, EOF or ERR packet that ends a part of the answer.
func (r replyReader) end() error {
	packet, err := r.server.ReadPacket(maxFrame)
	var ok okPacket
	switch {
	case err != nil:
		return err
	case len(packet) == 0:
		return ErrMalformed
	case packet[0] == mysql.ERR_HEADER:
		r.Err = ParseError(packet)
		if r.ReadOnly && r.Err.Code == mysql.ER_CANT_EXECUTE_IN_READ_ONLY_TRANSACTION {
			return ErrWrites
		}
		if r.client != nil {
			r.Begun = true
			r.client.WritePacket(packet)
		}
		return nil
	case packet[0] == mysql.EOF_HEADER && (r.sendsEOF() || len(packet) == 5):
		ok, err = parseEOF(packet)
	default:
		ok, err = parseOK(packet)
	}
	if err != nil {
		return err
	}
	r.RowCount = int64(ok.affectedRows)
	if packet[0] == mysql.EOF_HEADER {
		r.RowCount = -1
	}
	if r.ReadOnly {
		ok.status &^= mysql.SERVER_STATUS_IN_TRANS | statusReadOnly
	}
	r.Status, r.HasStatus = ok.status, true
	if r.InTransaction {
		ok.status |= mysql.SERVER_STATUS_IN_TRANS
	}
	le.PutUint16(packet[ok.statusAt:], ok.status)
	r.Warned, r.InsertID = r.Warned || ok.warnings > 0, cmp.Or(ok.insertID, r.InsertID)
	r.Unreported = ok.status&mysql.SERVER_SESSION_STATE_CHANGED != 0 && ok.tracked == nil
	r.tracked = append(r.tracked, ok.tracked...)
	if r.client != nil {
		r.Begun = true
		r.client.writeOK(packet, ok, r.HideGTIDs)
	}
	return nil
}

func (r replyReader) columns(count uint64) error {
	const fixedFields = 12 // the bytes that end each definition
	for range count {
		packet, err := r.pass()
		switch {
		case err != nil:
			return err
		case len(packet) > 0 && packet[0] == mysql.ERR_HEADER:
			r.Err = ParseError(packet)
			return nil
		case len(packet) < fixedFields:
			return ErrMalformed
		case r.client == nil:
			fields := packet[len(packet)-fixedFields:]
			r.Columns = append(r.Columns, Column{Type: fields[6], Unsigned: le.Uint16(fields[7:])&mysql.UNSIGNED_FLAG != 0})
		}
	}
	if count > 0 && r.sendsEOF() {
		return r.end()
	}
	return nil
}

func (r replyReader) rows() error {
	for {
		first, length, err := r.server.peek()
		switch {
		case err != nil:
		case first == mysql.ERR_HEADER || first == mysql.EOF_HEADER && length < maxFrame: // a value of 16 MB begins like EOF
			return r.end()
		case r.PeekRow:
			var row []byte
			row, err = r.pass()
			r.Peeked, r.One = true, string(row) == "\x011" || bytes.HasPrefix(row, []byte{0, 0, 1}) // the text and the binary protocol
			r.Zero = string(row) == "\x010" || string(row) == "\xfb" || !r.One && bytes.HasPrefix(row, []byte{0})
		case r.client != nil:
			r.Begun = true
			err = r.server.copyPacket(r.client)
		default:
			err = r.keepRow()
		}
		if err != nil {
			return err
		}
	}
}

func (r replyReader) keepRow() error {
	packet, err := r.pass()
	if err != nil {
		return err
	}
	d := decoder{rest: bytes.Clone(packet)}
	row := make([][]byte, len(r.Columns))
	for i := range row {
		if d.more() && d.rest[0] == nullColumn {
			d.bytes(1)
		} else {
			row[i] = d.counted()
		}
	}
	r.Rows = append(r.Rows, row)
	return d.err
}

// localFile passes on the request of LOAD DATA LOCAL, and the file that the client sends.
func (r replyReader) localFile() error {
	if r.client == nil {
		return ErrMalformed
	}
	if _, err := r.pass(); err != nil {
		return err
	}
	if err := r.client.Flush(); err != nil {
		return err
	}
	r.client.downstream = r.server
	defer func() { r.client.downstream = nil }()
	for length := 1; length > 0; { // an empty packet ends the file
		var err error
		if _, length, err = r.client.peek(); err != nil {
			return err
		}
		if err := r.client.copyPacket(r.server); err != nil {
			return err
		}
	}
	if err := r.server.Flush(); err != nil {
		return err
	}
	return r.end()
}

func (r replyReader) prepared() error {
	first, _, err := r.server.peek()
	if err != nil {
		return err
	}
	if first == mysql.ERR_HEADER {
		return r.end()
	}
	packet, err := r.server.ReadPacket(maxFrame)
	if err != nil {
		return err
	}
	d := decoder{rest: packet}
	d.bytes(1)
	r.Statement = uint32(d.fixed(4))
	columns, parameters := d.fixed(2), d.fixed(2)
	d.bytes(1)
	r.Parameters, r.Warned = int(parameters), d.fixed(2) > 0
	if d.err != nil {
		return d.err
	}
	if r.client != nil {
		le.PutUint32(packet[1:], r.StatementID)
		r.Begun = true
		r.client.WritePacket(packet)
	}
	if err := r.columns(parameters); err != nil || r.Err != nil {
		return err
	}
	return r.columns(columns)
}

// BeginUnrequested numbers the next packet as MySQL does one that answers no command.
func (c *Conn) BeginUnrequested() { c.sequence = 0 }
