// This file answers a command whose server has failed before it sent any part of the answer.

package proxy

import (
	"context"
	"errors"
	"net"

	"github.com/go-mysql-org/go-mysql/mysql"

	messages "ha/api/routing"

	"ha/router/protocol"
	"ha/router/sqlscan"
	"ha/router/state"
)

const noProof = "it was not a plain commit of logged InnoDB changes, or --resolve-commits is off"

// recover returns lost, for which the client sees a lost connection, unless it finds a truthful answer. before is the
// position of the server's log before the request was sent.
func (s *session) recover(r *request, before position, lost error) error {
	if !isNetworkError(lost) { // the answer was malformed
		return lost
	}
	s.closeBackend()
	s.state.Interrupt(r.effects)
	if s.recovery(r) == state.Impossible {
		return s.giveUp(r, noProof, lost)
	}
	var next target
	err := s.await(func(v *view) (err error) {
		next, err = s.successor(v)
		return err
	})
	if err != nil {
		return s.giveUp(r, err.Error(), lost)
	}
	how := s.recovery(r) // now with the catalog of the new primary
	switch how {
	case state.Impossible:
		return s.giveUp(r, noProof, lost)
	case state.Resolve:
		return s.answerCommit(r, s.resolve(next, before), lost)
	}
	if r.effects.Kind == sqlscan.Commit { // it had nothing to write
		s.state.Resolved(true)
	}
	if err := s.repeat(r, how); err == nil || errors.Is(err, state.ErrTransactionLost) {
		return err
	}
	return lost
}

// giveUp returns lost, and counts a request that may have committed writes.
func (s *session) giveUp(r *request, why string, lost error) error {
	if s.port == Write && s.state.MayHaveCommitted(r.effects) {
		s.countCommit(messages.Outcome{Why: why})
	}
	return lost
}

func (s *session) recovery(r *request) state.Recovery {
	how, config := s.state.Recovery(r.effects), &s.proxy.config
	switch {
	case how == state.Resolve && config.Resolve != nil && s.port == Write:
	case how != state.Resolve && config.HideCrashes && s.obstacle(true) == "":
	default:
		return state.Impossible
	}
	return how
}

// repeat sends a request to the next server. It does so only once, because the request may be what crashes servers.
func (s *session) repeat(r *request, how state.Recovery) error {
	if err := s.admit(r); err != nil {
		return err
	}
	b := s.backend.Load()
	r.options.ReadOnly = how == state.RepeatReadOnly
	if r.options.ReadOnly {
		if _, err := b.Do(protocol.Query("START TRANSACTION READ ONLY")); err != nil {
			return err
		}
	}
	err := s.forward(r)
	if err == nil && r.options.ReadOnly {
		err = s.state.EndReadOnly(b)
	}
	return err
}

// resolve asks the agent of the next primary for the outcome of the session's commit.
func (s *session) resolve(next target, before position) messages.Outcome {
	b := s.backend.Load()
	last, certain := s.state.LastCommit()
	ctx, cancel := context.WithTimeout(next.listed, s.proxy.config.Wait)
	defer cancel()
	outcome, err := s.proxy.config.Resolve(ctx, next.Name, messages.Commit{Server: b.Name, Epoch: b.epoch,
		Connection: b.greeting.ConnectionID, Age: clock() - b.openedAt, Last: last, After: before.gtid, Before: before.executed})
	switch {
	case err != nil:
		outcome = messages.Outcome{Why: err.Error()}
	case outcome.Committed && !certain:
		outcome = messages.Outcome{Why: "the transaction that was found may be an earlier one of this connection"}
	}
	s.countCommit(outcome)
	return outcome
}

// answerCommit gives the client a proven outcome, even if its session must then be closed.
func (s *session) answerCommit(r *request, outcome messages.Outcome, lost error) error {
	// The row count and the insert ID of a write in autocommit are unknown.
	if !outcome.RolledBack && (!outcome.Committed || r.effects.Kind != sqlscan.Commit) {
		return lost
	}
	s.state.Resolved(outcome.Committed)
	s.canceled.Store(false) // a KILL QUERY has come too late
	s.resolved = true
	defer func() { s.resolved = false }()
	err := s.admit(r) // it reports a rollback
	if errors.Is(err, state.ErrTransactionLost) {
		return err
	}
	if outcome.RolledBack {
		_ = s.client.SendError(state.ErrTransactionLost)
	} else {
		status := s.state.Status() &^ mysql.SERVER_STATUS_IN_TRANS
		if err == nil {
			err = s.state.EndCommitted(s.backend.Load())
			status = s.state.Status()
		}
		if answer := s.client.Send(protocol.OKPacket(status)); err == nil {
			return answer
		}
	}
	_ = s.countFailure(err)
	return net.ErrClosed // err would give the client a second answer
}

func (s *session) countCommit(outcome messages.Outcome) {
	c, log := &s.proxy.counters, s.proxy.config.Log.With(s.details()...)
	switch {
	case outcome.Committed:
		c.committed.Add(1)
		log.Info("an interrupted commit has taken place", "gtid", outcome.GTID)
	case outcome.RolledBack:
		c.rolledBack.Add(1)
		log.Info("an interrupted commit was rolled back")
	default:
		c.unknown.Add(1)
		log.Warn("the outcome of an interrupted commit is unknown", "why", outcome.Why)
	}
}
