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

// netTimeout is the normal replica_net_timeout in seconds.
const netTimeout = 4

// attachTimeouts are the successive values of replica_net_timeout for a source that accepts the
// connection but sends nothing, because it is scanning its binary logs for the replica's position. A
// terabyte on a cold disk can take minutes, and each reconnect restarts the scan. The agent never changes a
// timeout that an operator has set, so it uses unusual values that it can recognize as its own after a restart.
var attachTimeouts = []int{netTimeout, 61, 601}

// shortScanTime is how long a source with few binary logs needs to find a replica's position in them.
const shortScanTime = 2 * time.Second

// attaching tracks which replica_net_timeout a connecting receiver needs. The integer fields are indexes
// into attachTimeouts.
type attaching struct {
	mu          sync.Mutex
	source      string
	since       time.Time // when the receiver connected; zero if it is not connected
	has         int       // timeout of this connection
	next        int       // timeout for the next connection
	known       bool      // serverValue has been read
	serverValue int       // the index of the server's current replica_net_timeout; -1 if that value is not in attachTimeouts
}

// adjustNetTimeout raises replica_net_timeout while the source is connected but sends nothing, and
// restores it afterwards.
func (s *Monitor) adjustNetTimeout(ctx context.Context, fl flavor.Flavor, r *ReplicaStatus) {
	now := time.Now()
	name := "@@global." + fl.Name(flavor.ReplicaNetTimeout)
	if !s.attaching.isKnown() {
		var has int
		if err := s.conn.readOne(ctx, []any{&has}, "SELECT "+name); err != nil {
			return
		}
		s.attaching.record(slices.Index(attachTimeouts, has))
	}
	next, change := s.attaching.observe(r, now)
	if !change {
		return
	}
	seconds := attachTimeouts[next]
	if err := s.conn.exec(ctx, fmt.Sprintf("SET %s = %d", name, seconds)); err != nil {
		s.log.Debug("cannot set replica_net_timeout", "seconds", seconds, "err", err)
		return
	}
	s.attaching.record(next)
	if next > 0 {
		s.log.Info("raised replica_net_timeout while the source scans its binary logs", "from", r.SourceHost, "seconds", seconds)
	}
}

// observe returns the timeout for the receiver's next connection and whether the server's setting must
// change. The timeout grows only while the receiver is logged in, so a dead source never raises it.
func (a *attaching) observe(r *ReplicaStatus, now time.Time) (next int, change bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if source := net.JoinHostPort(r.SourceHost, strconv.Itoa(r.SourcePort)); source != a.source {
		a.source = source
		a.since = time.Time{}
		a.next = 0
	}
	switch {
	case r.IOState == "No":
		a.since, a.next = time.Time{}, 0
	case r.IOState != "Yes":
		a.since = time.Time{}
	case a.since.IsZero():
		a.since, a.has = now, a.serverValue
	case r.HeartbeatAge >= 0 && now.Add(-r.HeartbeatAge).After(a.since):
		a.next = 0
	case now.Sub(a.since) > shortScanTime:
		a.next = min(a.has+1, len(attachTimeouts)-1)
	}
	return a.next, a.serverValue >= 0 && a.next != a.serverValue
}

func (a *attaching) isKnown() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known
}

func (a *attaching) record(seconds int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.known, a.serverValue = true, seconds
}
