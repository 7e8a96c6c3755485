// This file corrects go-mysql's misreading of very large transaction numbers in tagged GTIDs.

package binlog

import (
	"encoding/binary"
	"math/bits"

	"github.com/go-mysql-org/go-mysql/replication"
)

// correctTaggedNumber reads the transaction number of a tagged GTID event from its raw bytes.
// go-mysql 1.16 misreads integers that take nine bytes, which are the numbers from 2^55 on.
func correctTaggedNumber(parsed replication.Event, raw []byte) {
	e, tagged := parsed.(*replication.GtidTaggedLogEvent)
	if !tagged {
		return
	}
	// Skip the 23 integers that precede the transaction number: the header (3), the flags with their field ID (2),
	// the UUID with its field ID (17), and the field ID of the number (1).
	const before = 3 + 2 + 17 + 1
	body := raw[headerSize:]
	var value uint64
	for range before + 1 {
		var ok bool
		if value, body, ok = readVarint(body); !ok {
			return
		}
	}
	e.GNO = int64(value >> 1) // the lowest bit is the sign
}

// readVarint decodes a variable-length integer of MySQL's serialization library. The number of trailing
// 1 bits in the first byte is the number of bytes that follow.
func readVarint(b []byte) (value uint64, rest []byte, ok bool) {
	if len(b) == 0 {
		return 0, nil, false
	}
	size := bits.TrailingZeros8(^b[0]) + 1
	if len(b) < size {
		return 0, nil, false
	}
	if size == 9 {
		return binary.LittleEndian.Uint64(b[1:]), b[size:], true
	}
	var word [8]byte
	copy(word[:], b[:size])
	return binary.LittleEndian.Uint64(word[:]) >> size, b[size:], true
}
