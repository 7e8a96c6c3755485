package mysqlctl

import (
	"context"
	"errors"
	"fmt"

	"ha/mysqlctl/flavor"
)

// ErrNoGTIDs is that the source of a replica gives its transactions no GTIDs.
var ErrNoGTIDs = errors.New("the source gives its transactions no GTIDs")

// Origin gives the source that this server replicates from, with the account that it does so
// with: they are in the server's own tables.
func (s *replicaRole) Origin(ctx context.Context) (Source, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return Source{}, err
	}
	src, autoPosition, err := fl.SavedSource(ctx, s.conn.read)
	if err != nil || autoPosition { // auto-positioning requires GTIDs
		return src, err
	}
	return src, s.sourceHasGTIDs(ctx, src)
}

// sourceHasGTIDs asks the source. If that does not answer, a transaction of another server here
// is taken as proof.
func (s *replicaRole) sourceHasGTIDs(ctx context.Context, src Source) error {
	has := false
	f, err := ConnectForeign(ctx, src)
	if err == nil {
		defer f.Close()
		has, err = f.flavor.HasGTIDs(ctx, f.read)
	} else {
		var st Status
		st, err = s.monitor.Status(ctx)
		has = !st.Executed.Minus(st.Executed.Only(st.ServerUUID)).IsEmpty()
	}
	switch {
	case err != nil:
		return fmt.Errorf("find out whether the source has GTIDs: %w", err)
	case !has:
		return ErrNoGTIDs
	}
	return nil
}

// Rejoin leads the server to a source by an account of its own, as before an agent came. Its
// receiver starts when the server is started the next time.
func (s *replicaRole) Rejoin(ctx context.Context, src Source) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	for _, statement := range []string{fl.StopReplica(flavor.BothThreads), fl.RestoreChannel(src)} {
		if err := s.conn.execWhole(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}
