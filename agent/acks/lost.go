package acks

import (
	"context"

	"ha/coded"
	"ha/mysqlctl"
)

// lostFile exists from when the log is found damaged until the node has received everything again.
// Meanwhile the node may lack rows that its agent acknowledged, and must not report its position.
const lostFile = "lost"

var errLost = coded.Refused(coded.CodeLogLost, "the agent's log of acknowledged transactions is damaged")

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

// receiveAgain fills the new log without acknowledging.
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
