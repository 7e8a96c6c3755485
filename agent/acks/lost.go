// This file handles a damaged log of an acknowledging agent: it reports the damage and refills the log from the source.

package acks

import (
	"context"
	"errors"

	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/mysqlctl"
)

// The mark of a lost log is created when the log is found damaged, and removed when the node has received all
// transactions again. Until then the node may lack rows that it acknowledged, so it refuses to be sealed.
//
// lostSuffix is appended to the name of the log's directory, so that the mark outlives its removal.
const lostSuffix = ".lost"

var errLost = coded.Refused(coded.CodeLogLost, "the agent's log of acknowledged transactions is damaged")

// readLost reads the mark of the log in dir, and moves that of an earlier release.
func readLost(dir string) *stateFile {
	lost := readMark(statefile.LogLost.At(dir + lostSuffix))
	old := readMark(statefile.OldLogLost.In(dir))
	if old.present() && lost.set("") == nil { // on a full disk the old mark stays
		_ = old.clear() // otherwise the log is refilled once more after the next start
	}
	return lost
}

// markLost creates the mark. It also writes the other state files again, because they may be gone with the log's directory.
func (s *Server) markLost() error {
	s.refillTo.Store(nil)
	return errors.Join(s.lost.set(""), s.lost.rewrite(), s.owner.rewrite(), s.unsynced.rewrite())
}

// checkOwner marks the log as lost if it has transactions, but no longer says for which server it acknowledged them.
func (s *Server) checkOwner() error {
	if has, _ := s.own.Position(); has.IsEmpty() || s.owner.text() != "" {
		return nil
	}
	s.log.Error("the agent's log cannot be used, because one of its files is missing or damaged", "file", s.owner.path.String())
	return s.markLost()
}

// leavesGap reports whether mysqld lacks transactions that precede the agent's log, as when its data directory was put
// back from a copy. It waits until a source sends to mysqld or has refused it; that source may be the agent itself.
func (s *Server) leavesGap(st *mysqlctl.Status) bool {
	r := st.Replica
	if r == nil || s.owner.text() != st.ServerUUID {
		return false
	}
	return (r.IOState == "Yes" || r.IOError.SourceRefused()) && !s.own.Purged().Ahead(st.Executed.Union(st.Received)).IsEmpty()
}

// abandonLog replaces a log from which mysqld could not continue.
func (s *Server) abandonLog(ctx context.Context, _ *mysqlctl.Status) {
	purged := s.own.Purged() // read first, because it follows mysqld's position
	pos, err := s.md.Replica.Position(ctx)
	if err != nil || purged.Ahead(pos.All()).IsEmpty() {
		return
	}
	s.log.Warn("mysqld lacks transactions that precede the agent's log: starting a new log", "gtid", purged.Ahead(pos.All()))
	s.leave()
	if err = s.markLost(); err == nil {
		err = s.own.Reset(pos.Executed)
	}
	if err != nil {
		s.failures.add(err)
	}
}

func (s *Server) reportLost(st *mysqlctl.Status) {
	if s.lost.present() {
		st.Problems = append(st.Problems, mysqlctl.Problem{
			Code: coded.CodeLogLost,
			Text: "the agent's log of acknowledged transactions is damaged; they are being fetched from the source again",
		})
	}
}

// recovered reports whether a node that lost its log has recovered: the new log or mysqld has caught up
// with the source, or the node is the primary.
func (s *Server) recovered(st *mysqlctl.Status) bool {
	if goal := s.refillTo.Load(); goal != nil && goal.Ahead(st.Executed).IsEmpty() {
		return true
	}
	has, _ := s.own.Position()
	caughtUp := s.own.CaughtUp() && !has.IsEmpty()
	isPrimary := !st.SuperReadOnly && st.Replica == nil
	return caughtUp || isPrimary
}

// mayRefill reports whether the agent can store the source's transactions.
func (s *Server) mayRefill(st *mysqlctl.Status) bool {
	return !st.EncryptsLogs && s.own.Unfit() == nil && s.failures.waiting() == nil
}

// askSource records what mysqld must execute for the node to recover without the agent's log.
func (s *Server) askSource(ctx context.Context, st *mysqlctl.Status) {
	if goal, err := s.own.SourceExecuted(ctx, source(s.sourceOf(st.Replica))); err == nil {
		s.refillTo.Store(&goal)
	}
}

// receiveAgain refills the agent's log from the source after damage, without sending acknowledgements.
func (s *Server) receiveAgain(ctx context.Context, st *mysqlctl.Status) {
	err := s.prepareLog(ctx)
	if err == nil {
		err = s.own.Follow(ctx, source(s.sourceOf(st.Replica)), false)
	}
	if err != nil {
		s.own.Stop()
		s.failures.add(err)
	}
}
