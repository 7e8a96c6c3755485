package binlog

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/go-mysql-org/go-mysql/replication"
)

// Builder builds the binary log events that ha generates itself, such as heartbeats and Rotate events.
type Builder struct {
	ServerID  uint32
	Checksums bool // events end with a CRC32
}

// BuilderFor returns a Builder with the server ID and the checksum algorithm of a Format_description event.
func BuilderFor(format []byte) Builder {
	return Builder{binary.LittleEndian.Uint32(format[serverIDOffset:]), hasChecksums(format)}
}

// Rotate builds an artificial Rotate event that points to the first event of a file.
func (b Builder) Rotate(file string) []byte {
	body := append(binary.LittleEndian.AppendUint64(nil, magicSize), file...)
	return b.event(0, replication.ROTATE_EVENT, 0, replication.LOG_EVENT_ARTIFICIAL_F, body)
}

// Heartbeat builds a heartbeat for a position in a file.
func (b Builder) Heartbeat(file string, pos uint32) []byte {
	return b.event(0, replication.HEARTBEAT_EVENT, pos, 0, []byte(file))
}

// size returns the size of an event with this body.
func (b Builder) size(body []byte) uint32 {
	if b.Checksums {
		return uint32(headerSize + len(body) + checksumSize)
	}
	return uint32(headerSize + len(body))
}

// event builds a binary log event. The parameter end is the log position just after the event.
func (b Builder) event(timestamp uint32, kind replication.EventType, end uint32, flags uint16, body []byte) []byte {
	e := binary.LittleEndian.AppendUint32(nil, timestamp)
	e = append(e, byte(kind))
	e = binary.LittleEndian.AppendUint32(e, b.ServerID)
	e = binary.LittleEndian.AppendUint32(e, b.size(body))
	e = binary.LittleEndian.AppendUint32(e, end)
	e = binary.LittleEndian.AppendUint16(e, flags)
	e = append(e, body...)
	if b.Checksums {
		e = binary.LittleEndian.AppendUint32(e, crc32.ChecksumIEEE(e))
	}
	return e
}
