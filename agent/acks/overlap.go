package acks

import (
	"context"
	"time"

	"ha/agent/wait"
)

const (
	// overlapMost is longer than a source with nothing to send is silent.
	overlapMost = 600 * time.Millisecond
	overlapLook = 10 * time.Millisecond
)

// overlap waits until the source sends to the one that acknowledges from now on; silence says for how long it
// has not. A source notes a new acker when an old one speaks or leaves, or else a second later: if the old one
// left first, commits would wait for that second.
func overlap(ctx context.Context, silence func(context.Context) time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, overlapMost)
	defer cancel()
	silence(ctx) // what came before is news to the first look only
	for began := time.Now(); wait.For(ctx, overlapLook) == nil; {
		if since := time.Since(began); silence(ctx) < since {
			return
		}
	}
}

func (s *Server) mysqldSilence(ctx context.Context) time.Duration {
	st, err := s.Mysqld.Status(ctx)
	if err != nil || st.Replica == nil || st.Replica.HeartbeatAge < 0 {
		return overlapMost
	}
	return st.Replica.HeartbeatAge
}
