// This file finds the end of a streamed transaction.

package binlog

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// extent finds the end of a transaction whose events arrive one by one, whole or in pieces. It uses the
// length in MySQL's GTID event, or the types of MariaDB's events.
type extent struct {
	open      bool
	size      int64        // bytes of the transaction so far
	length    int64        // the declared length, if domain is nil
	domain    *domainStart // MariaDB's GTID event
	checksums bool
	left      int64 // bytes of the current event that are still to come
	last      bool  // the current event ends the transaction
}

// beginExtent starts a transaction. The caller must then pass its GTID event to add, like every other event.
func beginExtent(b *TxHeader, event []byte, checksums bool) (extent, error) {
	x := extent{open: true, length: b.Length, checksums: checksums}
	if !isDomainStart(event) {
		if b.Length < int64(len(event)) {
			return extent{}, fmt.Errorf("%s has no valid transaction length", b)
		}
		return x, nil
	}
	start, err := parseDomainStart(event)
	if err != nil {
		return extent{}, err
	}
	x.domain = &start
	return x, nil
}

// errOutside means that an event belongs to no transaction.
var errOutside = errors.New("the event is outside any transaction, or exceeds its transaction's length")

// add takes the next event or piece, and reports whether it completes the transaction.
func (x *extent) add(raw []byte) (complete bool, err error) {
	n := int64(len(raw))
	switch {
	case !x.open, x.domain == nil && x.size+n > x.length, x.domain != nil && x.left == 0 && n < headerSize:
		return false, errOutside
	case x.domain == nil:
		complete = x.size+n == x.length
	default:
		if x.left == 0 {
			x.left = int64(binary.LittleEndian.Uint32(raw[sizeOffset:]))
			x.last = x.size > 0 && x.domain.endsWith(raw, x.checksums)
		}
		if n > x.left {
			return false, errOutside
		}
		x.left -= n
		complete = x.last && x.left == 0
	}
	x.size = x.size + n
	x.open = !complete
	return complete, nil
}

// addEnded adds the transaction that x has followed to its end.
func (c *gtidCollector) addEnded(b *TxHeader, x *extent) {
	if x.domain != nil {
		c.addThrough(x.domain.id)
	} else {
		c.addText(b.UUID, b.Tag, b.Number, b.Number)
	}
}
