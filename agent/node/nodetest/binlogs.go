package nodetest

import (
	"context"

	"ha/mysqlctl/gtid"
)

// BinlogSize returns BinlogBytes.
func (s *Server) BinlogSize() (int64, error) {
	defer s.lock()()
	return s.BinlogBytes, nil
}

// FlushBinlog resets BinlogBytes.
func (s *Server) FlushBinlog(ctx context.Context) error {
	return s.change(ctx, "flush", func() error { s.BinlogBytes = 0; return nil })
}

// NoOps returns the part of set that is in NoOpSet.
func (s *Server) NoOps(ctx context.Context, set gtid.Set) (noOps gtid.Set, err error) {
	err = s.read(ctx, "NoOps", func() { noOps = set.Intersect(s.NoOpSet) })
	return noOps, err
}

// FillGaps marks set as executed.
func (s *Server) FillGaps(ctx context.Context, set gtid.Set) error {
	return s.change(ctx, "fillGaps "+set.String(), func() error { s.Executed = s.Executed.Union(set); return nil })
}
