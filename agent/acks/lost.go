package acks

import (
	"context"

	"ha/coded"
	"ha/mysqlctl"
)

// lostFile exists from when the log was found damaged until the node has everything again.
// Until then it may lack rows that its agent acknowledged, and must not tell its position.
const lostFile = "lost"

var errLost = coded.Refused(coded.CodeLogLost, "what the agent has acknowledged cannot be read")

func (s *Server) tellLost(st *mysqlctl.Status) {
	if s.lost.present() {
		st.Problems = append(st.Problems, mysqlctl.Problem{Code: coded.CodeLogLost, Text: "what its agent has acknowledged cannot be read, and is received again"})
	}
}

// whole says that a node whose log was lost lacks nothing any more: its new log has all that
// the source had, or it is the primary.
func (s *Server) whole(st *mysqlctl.Status) bool {
	has, _ := s.own.Position()
	return s.own.Level() && !has.IsEmpty() || !st.SuperReadOnly && st.Replica == nil
}

// receiveAgain fills the new log without acknowledging.
func (s *Server) receiveAgain(ctx context.Context, st *mysqlctl.Status) {
	err := s.begin(ctx)
	if err == nil {
		err = s.own.Follow(ctx, source(s.sourceOf(st.Replica)), false)
	}
	if err != nil {
		s.own.Stop()
		s.failures.add(err)
	}
}
