package mysqlctl

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"ha/mysqlctl/flavor"
)

// netTimeout is after how many seconds without a word from its source a receiver connects anew.
const netTimeout = 4

// attachTimeouts are those that a receiver gets, one after the other, whose source talks and then sends nothing: it
// opens its binary logs one by one to find what comes next. A terabyte of them may take minutes from a cold disk,
// and each new connection had it begin anew. Nobody else sets numbers like these: an agent knows by them what the one
// before it has left, and leaves a server alone that is not ha's.
var attachTimeouts = []int{netTimeout, 61, 601}

// attachSoon is how long a source that has little to look through needs.
const attachSoon = 2 * time.Second

// attaching sees a receiver connect. Its numbers are indexes of attachTimeouts.
type attaching struct {
	mu     sync.Mutex
	source string
	since  time.Time // it has been connected; zero: it is not
	has    int       // this connection
	next   int       // the one after it
	known  bool      // the server was asked what it has
	told   int       // that; -1: it is none of ours
}

// adjustNetTimeout gives a receiver more time if its source is connected but sends nothing.
func (s *statusMonitor) adjustNetTimeout(ctx context.Context, fl flavor.Flavor, r *ReplicaStatus) {
	now := time.Now()
	name := "@@global." + fl.Name(flavor.ReplicaNetTimeout)
	if !s.attaching.isKnown() {
		var has int
		if err := s.conn.readOne(ctx, []any{&has}, "SELECT "+name); err != nil {
			return
		}
		s.attaching.note(slices.Index(attachTimeouts, has))
	}
	next, change := s.attaching.see(r, now)
	if !change {
		return
	}
	seconds := attachTimeouts[next]
	if err := s.conn.exec(ctx, fmt.Sprintf("SET %s = %d", name, seconds)); err != nil {
		s.log.Debug("a receiver is not given its timeout", "seconds", seconds, "err", err)
		return
	}
	s.attaching.note(next)
	if next > 0 {
		s.log.Info("the source looks through its binary logs for what this replica lacks, and gets more time", "from", r.SourceHost, "seconds", seconds)
	}
}

// see says what the next connection of the receiver is to have, and whether the server has to be told. A source that
// is dead does not let it log in again, and gets no more time.
func (a *attaching) see(r *ReplicaStatus, now time.Time) (next int, change bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if source := net.JoinHostPort(r.SourceHost, strconv.Itoa(r.SourcePort)); source != a.source {
		a.source, a.since, a.next = source, time.Time{}, 0
	}
	switch {
	case r.IOState == "No":
		a.since, a.next = time.Time{}, 0
	case r.IOState != "Yes":
		a.since = time.Time{}
	case a.since.IsZero():
		a.since, a.has = now, a.told
	case r.HeartbeatAge >= 0 && now.Add(-r.HeartbeatAge).After(a.since):
		a.next = 0
	case now.Sub(a.since) > attachSoon:
		a.next = min(a.has+1, len(attachTimeouts)-1)
	}
	return a.next, a.told >= 0 && a.next != a.told
}

func (a *attaching) isKnown() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known
}

func (a *attaching) note(told int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.known, a.told = true, told
}
