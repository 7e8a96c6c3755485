package agentlog

import (
	"bytes"
	"io"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"
)

const (
	// sendSize is the size of the buffer through which an event is sent, so that a large event is never all in memory.
	sendSize = 256 << 10
	// sendTimeout is the write timeout for a replica.
	sendTimeout = time.Minute
)

// sendPart sends an event of the given size. An event above MySQL's maximum packet size is split
// into several packets, the last of which is shorter than the maximum.
func (d *dump) sendPart(event io.Reader, size int64) error {
	in := io.MultiReader(bytes.NewReader([]byte{mysql.OK_HEADER}), event)
	buf := make([]byte, min(size+5, sendSize)) // plus the packet header and the OK byte
	for left := size + 1; ; {
		packet := min(left, int64(mysql.MaxPayloadLen))
		buf[0], buf[1], buf[2], buf[3] = byte(packet), byte(packet>>8), byte(packet>>16), d.c.Sequence
		d.c.Sequence++
		left -= packet
		for at, rest := 4, packet; at > 0 || rest > 0; at = 0 {
			n := int(min(rest, int64(len(buf)-at)))
			if _, err := io.ReadFull(in, buf[at:at+n]); err != nil {
				return err
			}
			_ = d.raw.SetDeadline(time.Now().Add(sendTimeout))
			if _, err := d.c.Write(buf[:at+n]); err != nil {
				return err
			}
			rest -= int64(n)
		}
		if packet < int64(mysql.MaxPayloadLen) {
			return nil
		}
	}
}
