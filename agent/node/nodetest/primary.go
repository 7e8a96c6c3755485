package nodetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

var errSessionKilled = errors.New("this session was killed")

// waiter is a commit that is in the binary log and not acknowledged.
type waiter struct {
	t    *txn
	at   int // position in the binary log
	from time.Time
	done chan struct{}
}

// write appends a transaction to the binary log and commits it as soon as it has its acknowledgements.
func (s *State) write(body string) *waiter {
	t := s.newTxn(body)
	s.writeBinlog(t)
	w := &waiter{t: t, at: len(s.binlog), from: time.Now(), done: make(chan struct{})}
	s.waiters = append(s.waiters, w)
	s.release()
	s.notify()
	return w
}

// newTxn assigns the server's next GTID.
func (s *State) newTxn(body string) *txn {
	if s.group.MariaDB {
		return domainTxn(s.nextInDomain(), body)
	}
	for {
		s.next++
		key := fmt.Sprintf("%s:%d", s.UUID, s.next)
		t := &txn{key: key, set: gtid.MustParse(key), body: body}
		if !s.has(t) && !s.Logged.Contains(t.set) {
			return t
		}
	}
}

// release answers the commits that have their acknowledgements.
func (s *State) release() {
	for len(s.waiters) > 0 {
		w, n := s.waiters[0], 0
		for _, at := range s.acked {
			if at >= w.at {
				n++
			}
		}
		if s.SemiSync && n < s.AckCount {
			return
		}
		if s.SemiSync {
			s.YesTx++
		} else {
			s.NoTx++
		}
		s.waiters = s.waiters[1:]
		s.execute(w.t)
		close(w.done)
		s.notify()
	}
}

// refusal returns why the source does not serve a replica that has these transactions, or "".
func (s *State) refusal(has gtid.Set) string {
	switch {
	case s.group.MariaDB:
		return s.domainRefusal(has)
	case !s.Logged.Union(s.purged).Contains(has.Only(s.UUID)):
		return "replica has more GTIDs than the source has"
	case !has.Contains(s.purged):
		return "source has purged required binary logs"
	}
	return ""
}

// addDump adds a dump thread, and ends an earlier one of the same replica.
func (s *State) addDump(l *link) {
	for _, old := range s.dumps {
		if old.session == l.session {
			old.ended = true
		}
	}
	s.dumps = append(s.dumps, l)
	s.notify()
}

// acknowledge records that a replica has the first n transactions of the binary log.
func (s *State) acknowledge(l *link, n int) {
	l.acked = n
	s.acked[l.uuid] = max(s.acked[l.uuid], n)
	s.release()
}

// dumpThreads returns the dump threads, including those whose replica disconnected unnoticed.
func (s *State) dumpThreads() []*link {
	var out []*link
	for _, l := range s.dumps {
		if !l.ended || !s.group.net.Reaches(l.host, s.host) {
			out = append(out, l)
		}
	}
	s.dumps = out
	return out
}

// Insert runs a client's transaction on a server in a group, and returns its GTID.
func (s *Server) Insert(ctx context.Context, body string) (string, error) {
	var killed <-chan struct{}
	s.View(func(s *State) { killed = s.clients })
	return s.transact(ctx, body, killed)
}

// logIsBlocked reports whether a commit cannot be written to the binary log now.
func (s *State) logIsBlocked() bool {
	const groupsBehindWaiter = 2 // on MariaDB
	return s.crashing || s.diskIsFull() || s.group.MariaDB && len(s.waiters) >= groupsBehindWaiter
}

func (s *State) diskIsFull() bool {
	return s.networked() && errors.Is(s.Fail["ProbeDisk"], mysqlctl.ErrDiskFull)
}

// transact writes a transaction and waits for its acknowledgements. If ctx ends or killed is closed, it returns, and
// the transaction keeps waiting.
func (s *Server) transact(ctx context.Context, body string, killed <-chan struct{}) (string, error) {
	var w *waiter
	var exit <-chan struct{}
	err := s.await(ctx, func() (bool, error) {
		switch {
		case isClosed(killed):
			return false, errSessionKilled
		case s.fences > 0, s.Frozen:
			return false, nil
		case s.ReadOnly:
			return false, mysqlctl.ErrReadOnly
		case s.logIsBlocked():
			return false, nil
		}
		s.loggedAt = time.Now()
		w, exit = s.write(body), s.exit
		return true, nil
	})
	if err != nil {
		return "", err
	}
	select {
	case <-w.done:
	case <-exit:
		err = mysqlctl.ErrNotRunning
	case <-killed:
		err = errSessionKilled
	case <-s.agentKilled:
		err = errAgentKilled
	case <-ctx.Done():
		err = ctx.Err()
	}
	return w.t.key, err
}

// commit runs a transaction of the agent, unless needed is not nil and returns false. A server that runs alone only
// logs it.
func (s *Server) commit(ctx context.Context, name, body string, needed func() (bool, error)) error {
	write := true
	err := s.change(ctx, name, func() (err error) {
		if needed != nil {
			write, err = needed()
		}
		return err
	})
	if err == nil && write && s.networked() {
		_, err = s.transact(ctx, body, nil)
	}
	return err
}

// Barrier commits a transaction.
func (s *Server) Barrier(ctx context.Context, epoch, index uint64) error {
	return s.commit(ctx, "Barrier", fmt.Sprintf("barrier of %d under %d", epoch, index), nil)
}

// Writable reports whether clients can write now.
func (s *Server) Writable() bool {
	defer s.lock()()
	return s.Running && !s.ReadOnly
}

// OpenWrites clears super_read_only.
func (s *Server) OpenWrites(ctx context.Context) error {
	return s.change(ctx, "OpenWrites", func() error { s.ReadOnly = false; return nil })
}

// Fence blocks new writes, waits for the running ones, and sets super_read_only.
func (s *Server) Fence(ctx context.Context) error {
	var run int
	s.Set(func(s *State) { s.fences, run = s.fences+1, s.Runs })
	defer s.Set(func(s *State) {
		if s.Runs == run {
			s.fences--
		}
	})
	err := s.await(ctx, func() (bool, error) { return !s.Blocked && len(s.waiters) == 0, nil })
	if err == nil || ctx.Err() != nil { // injected faults also apply to a statement that has timed out
		err = s.change(ctx, "Fence", func() error { s.ReadOnly = true; return nil })
	}
	if err != nil {
		return fmt.Errorf("%w: %w", mysqlctl.ErrNotFenced, err)
	}
	return nil
}

func (s *State) fenceQueued() bool { return s.fences > 0 && s.Blocked }

// FenceQueued reports whether Fence waits for a client's statement.
func (s *Server) FenceQueued(ctx context.Context) (queued bool, err error) {
	err = s.read(ctx, "FenceQueued", func() { queued = s.fenceQueued() })
	return queued && err == nil, err
}

// Poison makes commits wait for more acknowledgements than they can get.
func (s *Server) Poison(ctx context.Context) error {
	if s.group.MariaDB {
		return mysqlctl.ErrUnsupported
	}
	return s.change(ctx, "Poison", func() error { s.AckCount = 100; return nil })
}

// ConfigureSource makes commits wait for k acknowledgements.
func (s *Server) ConfigureSource(ctx context.Context, k int) error {
	if s.group.MariaDB && k > 1 {
		return mysqlctl.ErrUnsupported
	}
	return s.change(ctx, fmt.Sprintf("ConfigureSource%d", k), func() error { s.requireAcks(k); return nil })
}

func (s *State) requireAcks(k int) {
	s.SemiSync = k > 0
	if s.SemiSync {
		s.AckCount = k
	}
	s.release()
}

// KillClients kills the sessions of clients.
func (s *Server) KillClients(ctx context.Context) error {
	return s.change(ctx, "KillClients", func() error {
		close(s.clients)
		s.clients = make(chan struct{})
		if s.Blocked {
			time.AfterFunc(s.Rollback, func() { s.Set(func(s *State) { s.Blocked = false }) })
		}
		return nil
	})
}

// KillOwnSessions is only logged.
func (s *Server) KillOwnSessions(ctx context.Context) error {
	return s.change(ctx, "KillOwnSessions", nil)
}

// KillDump disconnects a replica.
func (s *Server) KillDump(ctx context.Context, uuid, _ string) error {
	return s.change(ctx, "KillDump", func() error {
		s.Attached = slices.DeleteFunc(s.Attached, func(u string) bool { return u == uuid })
		s.dumps = slices.DeleteFunc(s.dumps, func(l *link) bool {
			if l.uuid == uuid {
				l.ended = true
			}
			return l.uuid == uuid
		})
		return nil
	})
}

// Blockers returns the blocking statement, and the commits that wait.
func (s *Server) Blockers(ctx context.Context) ([]mysqlctl.Blocker, error) {
	var blockers []mysqlctl.Blocker
	err := s.read(ctx, "blockers", func() {
		if s.Blocked {
			blockers = append(blockers, mysqlctl.Blocker{What: flavor.BlockerStatement})
		}
		for range s.Waiting + len(s.waiters) {
			blockers = append(blockers, mysqlctl.Blocker{What: flavor.BlockerCommit})
		}
	})
	return blockers, err
}
