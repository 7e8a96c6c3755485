package protocol

import (
	"bytes"
	"crypto/rand"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/go-mysql-org/go-mysql/mysql"
)

var algorithms = map[string]uint32{"zlib": mysql.CLIENT_COMPRESS, "zstd": mysql.CLIENT_ZSTD_COMPRESSION_ALGORITHM}

func compressing(algorithm uint32, in []byte) (*Conn, *bytes.Buffer) {
	raw := &memoryConn{in: iotest.HalfReader(bytes.NewReader(in))}
	c := NewConn(raw)
	c.Capabilities = algorithm
	c.StartCompression()
	c.StartCompression() // as after COM_CHANGE_USER
	return c, &raw.out
}

func TestCompressedPackets(t *testing.T) {
	noise := make([]byte, 3*bufferSize)
	_, _ = rand.Read(noise)
	for name, algorithm := range algorithms {
		for _, c := range []struct {
			payload []byte
			maxSent int
		}{{nil, 11}, {make([]byte, minCompressed), 80}, {make([]byte, 3*bufferSize), 1000}, {noise, len(noise) + 32}} {
			writer, sent := compressing(algorithm, nil)
			_ = writer.Send(c.payload)
			reader, _ := compressing(algorithm, sent.Bytes())
			if got, err := reader.ReadPacket(maxFrame); err != nil || !bytes.Equal(got, c.payload) || sent.Len() > c.maxSent {
				t.Errorf("%s: %d bytes were sent as %d and read as %d, %v", name, len(c.payload), sent.Len(), len(got), err)
			}
			if reader.conn.(*compressedConn).unread != nil {
				t.Errorf("%s: an idle connection keeps its last block", name)
			}
		}
	}
}

func TestAnswerContinuesTheSequenceOfBlocks(t *testing.T) {
	const pingInTwoBlocks, answer = "\x02\x00\x00\x00\x00\x00\x00\x01\x00" + "\x03\x00\x00\x01\x00\x00\x00\x00\x00\x0e", "\x05\x00\x00\x02\x00\x00\x00\x01\x00\x00\x01x"
	c, sent := compressing(mysql.CLIENT_COMPRESS, []byte(pingInTwoBlocks+pingInTwoBlocks))
	for range 2 {
		_, _ = c.ReadPacket(1)
		_ = c.Send([]byte("x"))
	}
	if sent.String() != answer+answer {
		t.Errorf("sent %q", sent)
	}
}

func TestDamagedBlocks(t *testing.T) {
	for name, algorithm := range algorithms {
		writer, sent := compressing(algorithm, nil)
		_ = writer.Send(make([]byte, 1000))
		for damage, c := range map[string]struct{ at, add int }{
			"cut off": {0, 1}, "shorter than announced": {4, 1}, "longer than announced": {4, -1},
			"other format": {blockHeaderSize, 1}, "checksum": {sent.Len() - 1, 1},
		} {
			block := slices.Clone(sent.Bytes())
			block[c.at] += byte(c.add)
			reader, _ := compressing(algorithm, block)
			if _, err := reader.ReadPacket(maxFrame); err == nil {
				t.Errorf("%s, %s: no error", name, damage)
			}
			reader, _ = compressing(algorithm, sent.Bytes())
			if _, err := reader.ReadPacket(maxFrame); err != nil {
				t.Errorf("%s, %s: the next connection got %v", name, damage, err)
			}
		}
	}
}
