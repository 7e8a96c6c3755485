package lab_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"ha/api"
	"ha/lab"
	"ha/lab/load"
	"ha/raftfsm"
)

// Time limits for an isolated primary.

const (
	lease = 5 * time.Second
	// leaseOver is the lease plus the allowed delay in dropping the virtual IP (S4).
	leaseOver = lease + 1500*time.Millisecond
	// closedBy is the lease, plus 500 ms until a hanging SET super_read_only leads to a kill, plus
	// 500 ms for a poll on a busy machine.
	closedBy = lease + time.Second
)

// followsWithin is how long the old primary may take to replicate after a partition heals: the
// documented limit with -all, and twice that otherwise, to allow for slow machines.
func followsWithin() time.Duration {
	if *all {
		return 10 * time.Second
	}
	return 20 * time.Second
}

// closed waits until an isolated host is read-only or stopped, and returns when that happened.
func (s *scene) closed(name string, since time.Time) (at time.Time) {
	s.Helper()
	h := s.host(name)
	db := s.root(name)
	s.eventually(time.Until(since.Add(closedBy)), name+" is read-only or stopped", func() (bool, string) {
		ctx, cancel := context.WithTimeout(s.Context(), time.Second)
		defer cancel()
		var ro bool
		var down *net.OpError // nothing listens
		err := db.QueryRowContext(ctx, "SELECT @@global.super_read_only").Scan(&ro)
		at = time.Now()
		return err == nil && ro || errors.As(err, &down) && ctx.Err() == nil, fmt.Sprint("read-only: ", ro, " ", err)
	})
	s.seen("the old primary was read-only or stopped after %s", at.Sub(since).Round(100*time.Millisecond))
	s.eventually(time.Until(since.Add(leaseOver)), name+" is without virtual IP", func() (bool, string) {
		has, err := h.Addresses()
		return err == nil && !slices.Contains(has, lab.VIP), fmt.Sprint(has, err)
	})
	return at
}

// silent checks that an isolated host acknowledged nothing sent after it was fenced. All writers
// keep trying, and clients isolated with it can reach only that host through the virtual IP.
func (s *scene) silent(name string, closed time.Time, with ...*lab.Client) {
	s.Helper()
	s.wait(2 * time.Second)
	from := []string{name}
	for _, c := range with {
		from = append(from, lab.ViaVIP(c.Name))
	}
	late := s.Acks(func(server string) bool { return slices.Contains(from, server) })
	late = slices.DeleteFunc(late, func(a load.Ack) bool { return !a.Sent.After(closed) })
	if len(late) > 0 {
		s.Errorf("%s acknowledged %d rows after it had closed, the first sent to %q %s later", name, len(late), late[0].Server, late[0].Sent.Sub(closed))
	}
}

// cutOff is the state of a host before it was cut off.
type cutOff struct {
	name  string
	event uint64 // the last event
	old   bool   // it had old data from before a rebuild
}

func (s *scene) beforeCut(st api.Status) cutOff {
	s.Helper()
	return cutOff{st.Primary, slices.MaxFunc(s.events(), func(a, b raftfsm.Event) int { return int(a.Index) - int(b.Index) }).Index, s.oldData(st.Primary)}
}

func (s *scene) events() []raftfsm.Event {
	s.Helper()
	st, err := s.Status(s.Context())
	s.must(err)
	self, err := s.Self(s.Context(), st.Coordinator)
	s.must(err)
	return self.State.Events
}

func (s *scene) oldData(host string) bool {
	_, err := os.Stat(s.host(host).Path(lab.MySQLDisk + "/data.old"))
	return err == nil
}

// follows waits until the old primary replicates after the partition has healed.
func (s *scene) follows(name string, healed time.Time) {
	s.Helper()
	s.eventually(time.Until(healed.Add(followsWithin())), name+" follows the new primary", func() (bool, string) {
		st, err := s.Status(s.Context())
		for _, n := range st.Nodes {
			if n.Name == name {
				return n.Role == "replica" && n.Agent == "up" && n.LagSeconds != nil, fmt.Sprintf("%+v", n)
			}
		}
		return false, fmt.Sprint(err)
	})
	s.seen("it replicates %s after the partition healed", time.Since(healed).Round(100*time.Millisecond))
}

// notRebuilt checks that the old primary rejoined without a rebuild.
func (s *scene) notRebuilt(was cutOff) {
	s.Helper()
	for _, e := range s.events() {
		if e.Index > was.event && e.Kind == raftfsm.CmdRebuild {
			s.Errorf("%s was copied again: %s", was.name, e.Text)
		}
	}
	if !was.old && s.oldData(was.name) {
		s.Errorf("%s has data.old: it was copied again", was.name)
	}
}

// blockedClient starts a client without timeouts on the virtual IP, and reports when it gets an error.
func (s *scene) blockedClient(client string) <-chan time.Time {
	s.Helper()
	db, err := sql.Open("mysql", s.DSN(client, lab.VIP, 0))
	s.must(err)
	ctx, stop := context.WithCancel(context.Background())
	disconnected := make(chan time.Time, 1)
	s.Cleanup(func() { stop(); db.Close() })
	c, err := db.Conn(ctx)
	s.must(err)
	go func() {
		_, _ = c.ExecContext(ctx, "DO SLEEP(1000000)")
		disconnected <- time.Now()
		c.Close()
	}()
	return disconnected
}

// awaitDisconnect waits until a blockedClient gets its error, which is due when the lease expires.
func (s *scene) awaitDisconnect(disconnected <-chan time.Time, since time.Time) {
	s.Helper()
	select {
	case at := <-disconnected:
		s.seen("a client without a timeout got an error after %s", at.Sub(since).Round(100*time.Millisecond))
	case <-time.After(time.Until(since.Add(leaseOver + time.Second))):
		s.Errorf("a client that was connected to the virtual IP on the old primary waits still")
	}
}
