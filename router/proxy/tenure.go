package proxy

import (
	"cmp"
	"sync/atomic"
	"time"
)

// tenure is what the sessions have seen of one primary, from its promotion to the next. The methods accept nil, which is
// the tenure of a replica.
type tenure struct {
	// term counts the promotions that the proxy has seen.
	term    uint64
	epoch   uint64
	beganAt time.Duration // by clock

	answeredAt atomic.Int64 // by clock
	highest    atomic.Pointer[string]
	executed   atomic.Pointer[string]
	jobs       jobs
}

// position is a place in a primary's binary log that precedes the commits which are sent later.
type position struct{ gtid, executed string }

func (t *tenure) position() (p position) {
	if t == nil {
		return p
	}
	if gtid := t.highest.Load(); gtid != nil {
		p.gtid = *gtid
	}
	if executed := t.executed.Load(); executed != nil {
		p.executed = *executed
	}
	return p
}

// noteAnswer notes that the server works. gtid is that of a transaction which it has just committed, or "".
func (t *tenure) noteAnswer(gtid string) {
	if t == nil {
		return
	}
	t.answeredAt.Store(int64(clock()))
	for gtid != "" {
		// The GTIDs of one primary differ only in the number at their end.
		old := t.highest.Load()
		if old != nil && cmp.Or(cmp.Compare(len(*old), len(gtid)), cmp.Compare(*old, gtid)) >= 0 || t.highest.CompareAndSwap(old, new(gtid)) {
			return
		}
	}
}

// outlived reports whether the server still worked well after a connection was lost. The cause was then KILL or a timeout.
func (t *tenure) outlived(lostAt time.Duration) bool {
	return t != nil && time.Duration(t.answeredAt.Load()) > lostAt+newsDelay
}

// SetExecuted notes a set of GTIDs that the primary of an epoch has committed.
func (p *Proxy) SetExecuted(epoch uint64, gtids string) {
	if t := p.routing.view().tenure; t.epoch == epoch {
		t.executed.Store(&gtids)
	}
}
