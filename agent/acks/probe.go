// This file tests that mysqld can fetch transactions from its agent, before a failover depends on that.

package acks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"ha/mysqlctl"
)

// SELinux or a firewall may allow the agent a connection that it refuses to mysqld. So mysqld itself must try: once
// after each of its starts, its receiver connects to the agent, and then to its source.
const (
	probeTimeout = 3 * time.Second
	// probeRetry is the delay after a test without a result, and probeFailedRetry after a failed one.
	probeRetry       = time.Minute
	probeFailedRetry = time.Hour
	// probeBacklog is the number of unapplied transactions at which a test is put off.
	probeBacklog = 1000
	// returnGrace is how long an order may have to wait while mysqld returns to its source.
	returnGrace = 300 * time.Millisecond
)

// probe is the state of the test.
type probe struct {
	passed  *stateFile
	refused *stateFile
	started atomic.Bool // mysqld has not replicated since its start
	next    atomic.Pointer[time.Time]
	channel atomic.Pointer[mysqlctl.ReplicaStatus] // the channel that a test has interrupted
}

// restart forgets the result when mysqld starts.
func (p *probe) restart() {
	_ = p.passed.clear() // if the file stays, only the next agent omits the test
	p.started.Store(true)
	p.next.Store(nil)
}

func (p *probe) due() bool {
	next := p.next.Load()
	unproven := !p.passed.present() || p.refused.present()
	return unproven && (next == nil || time.Now().After(*next))
}

// last returns why the last test has failed, or nil.
func (p *probe) last() error {
	if text := p.refused.text(); text != "" {
		return errors.New(text)
	}
	return nil
}

// waiting is like last, but returns nil once the test is to be repeated.
func (p *probe) waiting() error {
	if p.due() {
		return nil
	}
	return p.last()
}

// probeNewChannel runs the test before a server begins to replicate, when it interrupts nothing.
func (s *Server) probeNewChannel(ctx context.Context) {
	started := s.probe.started.Swap(false)
	if !s.probe.due() || !s.wanted() {
		return
	}
	st, err := s.md.Monitor.Status(ctx)
	if err != nil {
		return
	}
	nothingToApply := started && st.Executed.Contains(st.Received)
	if st.Replica == nil || nothingToApply {
		s.runProbe(ctx, st.Version)
	}
}

// ProbeDue reports whether a replica that already replicates should run the test now.
func (s *Server) ProbeDue() bool {
	st := s.seen.Load()
	return st != nil && s.mayProbe(&st.Status)
}

// mayProbe requires that the agent acknowledges meanwhile, and that the relay log can soon be applied.
func (s *Server) mayProbe(st *mysqlctl.Status) bool {
	agentAcknowledges := s.probe.due() && s.acksFor(st) && s.obstacle() == nil && s.own.CaughtUp()
	if !agentAcknowledges {
		return false
	}
	if st.ReplicaAckWanted && s.probe.last() == nil {
		return false
	}
	replicates := st.Replica.IOState == "Yes" && st.Replica.SQLState == "Yes"
	backlog := st.Executed.Union(st.Received).Beyond(st.Executed).Count()
	return replicates && backlog < probeBacklog
}

// Probe interrupts mysqld's replication for the test.
func (s *Server) Probe(ctx context.Context) error {
	defer s.lock.acquire()()
	defer s.wake()
	st, err := s.md.Monitor.Status(ctx)
	if err != nil || !s.mayProbe(&st) {
		return err
	}
	if err := s.markUnsynced(ctx); err != nil {
		return err
	}
	s.probe.channel.Store(st.Replica)
	defer s.probe.channel.Store(nil)
	s.runProbe(ctx, st.Version)
	back, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(returnGrace, cancel) })()
	return s.md.Replica.Follow(back, s.sourceOf(st.Replica), false)
}

// runProbe has mysqld connect to the agent, and records the result. The caller must then give mysqld its source.
func (s *Server) runProbe(ctx context.Context, version string) {
	refused, err := s.connectMysqld(ctx, version)
	switch {
	case err == nil:
		_ = errors.Join(s.probe.refused.clear(), s.probe.passed.set("")) // after an error, the next agent repeats the test
	case ctx.Err() != nil: // the next order tries again
		s.probe.started.Store(true)
	case refused:
		err = fmt.Errorf("mysqld cannot connect to its agent on %s, as a failover requires: allow that in SELinux or the firewall, and restart the agent: %w",
			s.cfg.Log.Host, err)
		s.probe.next.Store(new(time.Now().Add(probeFailedRetry)))
		_ = s.probe.refused.set(strings.ReplaceAll(err.Error(), "\n", ": ")) // this agent remembers it even without the file
	default:
		s.log.Info("cannot test yet whether mysqld can connect to its agent", "err", err)
		s.probe.next.Store(new(time.Now().Add(probeRetry)))
	}
}

// connectMysqld waits until mysqld asks the agent for its log. refused is false if mysqld was only busy or slow.
func (s *Server) connectMysqld(ctx context.Context, version string) (refused bool, err error) {
	p, err := s.own.Probe(ctx, version)
	if err != nil {
		return true, err
	}
	defer p.Close()
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	src := s.ownSource(p.Port)
	src.Probe = true
	if err = s.md.Replica.Follow(limited, src, false); err == nil {
		select {
		case <-p.Requested:
		case <-limited.Done():
			err = limited.Err()
		}
	}
	refused = errors.Is(err, mysqlctl.ErrNotConnected) && (limited.Err() == nil || !p.Connected.Load())
	_, stopErr := s.md.Replica.SealReplica(ctx)
	return refused, cmp.Or(err, stopErr)
}
