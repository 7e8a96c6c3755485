package binlog

import (
	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

// PreviousGTIDs returns the transactions that precede a binary log. ok is false unless p is a whole Previous_gtids event.
func (p Piece) PreviousGTIDs() (set gtid.Set, ok bool) {
	if !p.First || !p.Last || replication.EventType(p.Raw[4]) != replication.PREVIOUS_GTIDS_EVENT {
		return set, false
	}
	var previous gtidCollector
	if err := previous.addPrevious(p.Raw[headerSize:]); err != nil {
		return set, false
	}
	set, err := previous.set()
	return set, err == nil
}
