package summary

import (
	"bufio"
	"errors"
	"io"

	"ha/mysqlctl/binlog"
)

// bufferSize is the size of a read buffer.
const bufferSize = 128 << 10

var errMalformed = errors.New("malformed event")

// body reads the fields of one event. After an error, all reads return zeros.
type body struct {
	log    *binlog.Sequence // the input, unless in is set
	in     *bufio.Reader    // decompressed data
	window []byte           // the next bytes of the event
	unread int64            // bytes of the event after window
	// compressed is true for one of MariaDB's compressed events.
	compressed bool
	err        error // an error of the input
	bad        bool  // a field is invalid or reaches past the end of the event
}

func (b *body) left() int64 { return int64(len(b.window)) + b.unread }

func (b *body) ok() bool { return b.err == nil && !b.bad }

// fill makes sure that the window is not empty.
func (b *body) fill() bool {
	if len(b.window) > 0 || b.err != nil {
		return b.err == nil
	}
	if b.unread == 0 {
		b.bad = true
		return false
	}
	var next []byte
	if b.in == nil {
		next, b.err = b.log.More()
	} else {
		_, b.err = b.in.Peek(1)
		if b.err == nil {
			next, _ = b.in.Peek(int(min(b.unread, int64(b.in.Buffered()))))
			_, _ = b.in.Discard(len(next)) // the bytes stay valid until the next Peek
		}
	}
	b.show(next)
	return b.err == nil
}

// show puts the next bytes of the event into the window, without the checksum.
func (b *body) show(next []byte) {
	b.window = next[:min(b.unread, int64(len(next)))]
	b.unread -= int64(len(b.window))
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	if b.left() == 0 {
		return 0, io.EOF
	}
	if !b.fill() {
		return 0, b.err
	}
	n := copy(p, b.window)
	b.window = b.window[n:]
	return n, nil
}

func (b *body) skip(n int64) {
	b.bad = b.bad || n < 0
	for n > 0 && b.fill() {
		some := min(n, int64(len(b.window)))
		b.window = b.window[some:]
		n = n - some
	}
}

// take reads n bytes into buf, which it grows if necessary.
func (b *body) take(buf []byte, n int64) []byte {
	buf = buf[:0]
	if n < 0 || n > b.left() {
		b.bad = true
		return buf
	}
	for n > 0 && b.fill() {
		some := min(n, int64(len(b.window)))
		buf, b.window, n = append(buf, b.window[:some]...), b.window[some:], n-some
	}
	return buf
}

// number reads a little-endian integer of n bytes.
func (b *body) number(n int) (v int64) {
	for i := 0; i < n && b.fill(); i++ {
		v |= int64(b.window[0]) << (8 * i)
		b.window = b.window[1:]
	}
	return v
}

// packed reads a length-encoded integer.
func (b *body) packed() int64 {
	switch first := b.number(1); first {
	case 252:
		return b.number(2)
	case 253:
		return b.number(3)
	case 254:
		return b.number(8)
	default:
		return first
	}
}

// name reads a string that has a length byte before it and a zero byte after it.
func (b *body) name() string {
	text := b.take(nil, b.number(1))
	b.skip(1)
	return string(text)
}
