package binlog

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/go-mysql-org/go-mysql/replication"
)

// SourcePosition is the place in a source's binary log up to which a stream has arrived. It is never too far, because
// an acknowledgement of that position releases every commit before it.
type SourcePosition struct {
	File   string
	Offset uint64
}

// Advance moves the position past an event. Only a Rotate event must be given with more than its header.
func (p *SourcePosition) Advance(raw []byte) {
	kind, low := replication.EventType(raw[4]), binary.LittleEndian.Uint32(raw[endOffset:])
	switch {
	case kind == replication.ROTATE_EVENT:
		body := raw[headerSize:]
		if n := len(raw) - checksumSize; n > headerSize+8 && crc32.ChecksumIEEE(raw[:n]) == binary.LittleEndian.Uint32(raw[n:]) {
			body = body[:len(body)-checksumSize]
		}
		if len(body) > 8 {
			p.Offset, p.File = binary.LittleEndian.Uint64(body), string(body[8:])
		}
	case kind == replication.FORMAT_DESCRIPTION_EVENT: // also sent when the stream begins in the middle of a file
	case low != 0: // events have only the low 32 bits of their position
		high := p.Offset >> 32
		if was := uint32(p.Offset); low < was && was-low >= 1<<31 {
			high++
		}
		p.Offset = high<<32 | uint64(low)
	case !describesLog(kind) && kind != replication.HEARTBEAT_LOG_EVENT_V2: // MariaDB 11.4 omits the position in most events
		p.Offset += uint64(binary.LittleEndian.Uint32(raw[sizeOffset:]))
	}
}
