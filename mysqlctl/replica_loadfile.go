package mysqlctl

import (
	"context"
	"errors"
	"os"

	"ha/mysqlctl/flavor"
)

// removeLoadFile removes what an applier left that was ended while it started: an applier
// tries the directory for its files with one of this name, and applies nothing where there is
// one already (seen in 9.7.4: "Can't create/write to file", error 17).
func (s *replicaRole) removeLoadFile(ctx context.Context, fl flavor.Flavor) error {
	file, err := fl.LoadFile(ctx, s.conn.read)
	if err != nil {
		return err
	}
	switch err := os.Remove(file); {
	case err == nil:
		s.log.Info("removed what an applier left in its own way", "file", file)
	case !errors.Is(err, os.ErrNotExist):
		s.log.Warn("a file is in the applier's way and cannot be removed", "file", file, "err", err)
	}
	return nil
}
