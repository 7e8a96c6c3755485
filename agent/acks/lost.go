// This file handles a damaged log of an acknowledging agent: it reports the damage and refills the log from the source.

package acks

import (
	"context"
	"errors"

	"ha/internal/coded"
	"ha/mysqlctl"
)

// lostFile is created when the agent's log is found damaged, and removed when the node has received all
// transactions again. Until then the node may lack rows that it acknowledged, so it refuses to be sealed.
const lostFile = "lost"

var errLost = coded.Refused(coded.CodeLogLost, "the agent's log of acknowledged transactions is damaged")

// markLost creates lostFile. It also writes the other state files again, because they may be gone with the log's directory.
func (s *Server) markLost() error {
	return errors.Join(s.lost.set(""), s.lost.rewrite(), s.owner.rewrite(), s.unsynced.rewrite())
}

func (s *Server) reportLost(st *mysqlctl.Status) {
	if s.lost.present() {
		st.Problems = append(st.Problems, mysqlctl.Problem{Code: coded.CodeLogLost, Text: "the agent's log of acknowledged transactions is damaged; they are being fetched from the source again"})
	}
}

// recovered reports whether a node that lost its log has recovered: the new log has caught up
// with the source, or the node is the primary.
func (s *Server) recovered(st *mysqlctl.Status) bool {
	has, _ := s.own.Position()
	return s.own.CaughtUp() && !has.IsEmpty() || !st.SuperReadOnly && st.Replica == nil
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
