package mysqlctl

import (
	"context"
)

// WorkerError puts the error that a worker stands on, with its own number and the table,
// in the place of what the applier's coordinator says in Status: only that one of them failed. It keeps that
// where the workers say nothing.
func (s *replicaRole) WorkerError(ctx context.Context, e ReplicaError) ReplicaError {
	fl, err := s.conn.flavor()
	if err != nil {
		return e
	}
	return fl.WorkerError(ctx, s.conn.read, e)
}
