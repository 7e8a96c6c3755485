package protocol

import (
	"bytes"

	"github.com/go-mysql-org/go-mysql/mysql"
)

// nullColumn encodes NULL in a row of the text protocol.
const nullColumn = 0xfb

// decoder reads the fields of a packet. After the packet has ended too early, it returns zero values and sets err.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) more() bool { return len(d.rest) > 0 }

func (d *decoder) bytes(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.rest, d.err = nil, ErrMalformed
		return nil
	}
	field := d.rest[:n:n]
	d.rest = d.rest[n:]
	return field
}

// fixed reads a little-endian integer of size bytes.
func (d *decoder) fixed(size uint64) uint64 { return mysql.FixedLengthInt(d.bytes(size)) }

// number reads a length-encoded integer.
func (d *decoder) number() uint64 {
	switch first := d.fixed(1); first {
	case 0xfc:
		return d.fixed(2)
	case 0xfd:
		return d.fixed(3)
	case 0xfe:
		return d.fixed(8)
	default:
		return first
	}
}

// counted reads a length-encoded string.
func (d *decoder) counted() []byte { return d.bytes(d.number()) }

// terminated reads a string that ends with a zero byte or with the packet.
func (d *decoder) terminated() string {
	field, rest, _ := bytes.Cut(d.rest, []byte{0})
	d.rest = rest
	return string(field)
}

func appendCounted(packet, field []byte) []byte {
	return append(mysql.AppendLengthEncodedInteger(packet, uint64(len(field))), field...)
}

func appendTerminated(packet []byte, field string) []byte { return append(append(packet, field...), 0) }
