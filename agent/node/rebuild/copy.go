package rebuild

import (
	"context"
	"errors"
	"fmt"
	"os"

	"ha/agent/node/supervisor"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/temporary"
	"ha/raftfsm"
	"ha/xtra"
)

// streamer returns a function that copies the donor's data with an external backup tool instead of CLONE. As
// with CLONE, mysqld can start on the result and gtid_executed is set, so the later steps are the same.
func (rb *Rebuilder) streamer(ctx context.Context, o raftfsm.Order) (xtra.CloneFunc, func(), error) {
	cleanUp := func() {}
	if o.InPlace {
		if err := rb.holdAndEmpty(ctx, o); err != nil {
			return nil, nil, err
		}
		cleanUp = rb.sup.Release
	}
	return rb.watched(func(ctx context.Context, dir string, watch *copyWatch) error {
		return rb.cfg.Stream(ctx, o, dir, func(p mysqlctl.CloneProgress) {
			if p.Stage == PhaseVerify { // the transfer is complete, so the donor no longer matters
				rb.phase(PhaseVerify)
				return
			}
			watch.progress(p)
		})
	}), cleanUp, nil
}

// cloner returns the function that runs CLONE. CLONE runs on a temporary server if the node's own mysqld does not
// start, if the rebuild is in place, or if the data directory is a mount point. In the last case the copy is
// stored inside the data directory, and a server refuses to clone into its own data directory.
func (rb *Rebuilder) cloner(ctx context.Context, o raftfsm.Order) (xtra.CloneFunc, func(), error) {
	by, own, cleanUp := rb.md.Recipient, true, func() {}
	err := errors.New("an in-place rebuild removes the server's data before copying")
	if !o.InPlace {
		err = rb.upForCopy(ctx)
	}
	if err != nil && ctx.Err() != nil {
		return nil, nil, err
	}
	if err != nil || rb.place.IsMountPoint() {
		scratch, end, scratchErr := rb.scratch(ctx, o, err == nil)
		if scratchErr != nil && o.InPlace {
			return nil, nil, scratchErr
		}
		if scratchErr != nil && err != nil {
			return nil, nil, fmt.Errorf("mysqld does not start (%w), and no temporary server can run the clone: %w", err, scratchErr)
		}
		if scratchErr != nil {
			return nil, nil, fmt.Errorf("cannot start the temporary server that CLONE needs when the data directory is a mount point: %w", scratchErr)
		}
		by = scratch
		own = false
		cleanUp = end
	}
	src := mysqlctl.Source{Host: o.Source.Host, Port: o.Source.Port, User: o.Source.User, Password: o.Source.Password}
	return rb.watched(func(ctx context.Context, dir string, watch *copyWatch) error {
		began := rb.clock.Boottime()
		err := by.Cloner.Clone(ctx, src, dir, o.Throttle, watch.progress)
		denied := func() bool { return errors.Is(err, mysqlctl.ErrDenied) || errors.Is(err, mysqlctl.ErrLocked) }
		for denied() && rb.clock.Boottime()-began < DeniedFor && wait.Sleep(ctx, deniedPause) {
			if err = os.RemoveAll(dir); err == nil {
				err = by.Cloner.Clone(ctx, src, dir, o.Throttle, watch.progress)
			}
		}
		if own {
			// A CLONE that is stuck on a frozen donor blocks every later CLONE. Killing mysqld is safe,
			// because a server that is being rebuilt has no clients.
			err = rb.endAbandonedClone(ctx, err)
		}
		return err
	}), cleanUp, nil
}

// scratch starts a temporary mysqld to run CLONE. If ownRuns is true, the node's own mysqld keeps running.
// Otherwise that mysqld is not started while the temporary server exists.
func (rb *Rebuilder) scratch(ctx context.Context, o raftfsm.Order, ownRuns bool) (Recipient, func(), error) {
	if rb.cfg.Scratch == nil {
		return Recipient{}, nil, errors.New("no temporary server is configured")
	}
	release := func() {}
	if !ownRuns {
		if err := rb.holdAndEmpty(ctx, o); err != nil {
			return Recipient{}, nil, err
		}
		release = rb.sup.Release
	}
	dir := rb.place.Scratch()
	md := rb.cfg.Scratch(dir)
	end := func() {
		err := errors.Join(temporary.Discard(context.Background(), md, true, md.Connections), os.RemoveAll(dir))
		if err != nil {
			rb.log.Warn("cannot kill the temporary server", "err", err)
		}
		release()
	}
	limited, cancel := md.Process.Starting(ctx, rb.cfg.StartTimeout)
	defer cancel()
	err := xtra.Watch(limited, dir, md.Initialize)
	if err == nil && ownRuns {
		err = stopKeyChanges(limited, rb.md)
	}
	var ring mysqlctl.Keyring
	if err == nil {
		ring, err = mysqlctl.SharedKeyring(mysqlctl.Config{DataDir: rb.place.DataDir})
	}
	if err == nil {
		err = ring.Install(dir)
	}
	if err == nil {
		err = md.Start(limited)
	}
	if err != nil {
		end()
		return Recipient{}, nil, err
	}
	return md, end, nil
}

// stopKeyChanges stops replication on a server whose keyring a temporary server is about to share. A replicated key
// rotation would rewrite the keyring file without the key of the copy.
func stopKeyChanges(ctx context.Context, own Server) error {
	keys, err := own.Cloner.KeyringKeys(ctx)
	if err == nil && len(keys) == 0 {
		return nil
	}
	if _, err = own.Replica.SealReplica(ctx); err == nil {
		err = own.Replica.StopApplier(ctx)
	}
	if err != nil {
		return fmt.Errorf("stop replication while the keyring is shared: %w", err)
	}
	return nil
}

// KillLeftoverServers kills the temporary servers that a previous agent left running.
func (rb *Rebuilder) KillLeftoverServers(ctx context.Context) {
	for _, dir := range []string{rb.place.Scratch(), rb.place.Unfinished()} {
		if _, err := os.Stat(dir); err != nil || rb.cfg.Scratch == nil {
			continue
		}
		md := rb.cfg.Scratch(dir)
		limited, cancel := context.WithTimeout(ctx, supervisor.KillTimeout)
		err := temporary.Discard(limited, md, false, md.Connections)
		cancel()
		if err != nil {
			rb.log.Warn("cannot kill a temporary mysqld that was left running before the agent restarted", "err", err)
		}
	}
}

// errStillStarting means that mysqld takes longer to start than a rebuild waits.
var errStillStarting = errors.New("mysqld takes too long to start, and its data will be replaced")

// upForCopy starts mysqld to run CLONE. It does not wait for a long crash recovery, which can take
// hours and whose result the copy replaces anyway.
func (rb *Rebuilder) upForCopy(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, rb.cfg.StartTimeout)
	defer cancel()
	err := rb.sup.EnsureUp(limited)
	if err == nil || ctx.Err() != nil || limited.Err() == nil {
		return err
	}
	return errors.Join(errStillStarting, rb.sup.KillFor(ctx, supervisor.KillReplaced, errStillStarting))
}

// holdForCopy keeps mysqld from starting on data that will be replaced. If mysqld has been starting for longer
// than the start timeout, it is killed.
func (rb *Rebuilder) holdForCopy(ctx context.Context) error {
	if rb.sup.StartingFor() > rb.cfg.StartTimeout {
		if err := rb.sup.KillFor(ctx, supervisor.KillReplaced, errStillStarting); err != nil {
			return err
		}
	}
	return rb.sup.Hold(ctx)
}

// holdAndEmpty keeps mysqld from starting, and deletes the node's data if the rebuild is in place. If it succeeds,
// the caller must call Supervisor.Release later.
func (rb *Rebuilder) holdAndEmpty(ctx context.Context, o raftfsm.Order) error {
	err := rb.holdForCopy(ctx)
	if err == nil && o.InPlace {
		if err = rb.empty(ctx, o); err != nil {
			rb.sup.Release()
		}
	}
	return err
}

// endAbandonedClone kills mysqld if err shows that a cancelled CLONE statement is still running, because that
// statement would block every later CLONE.
func (rb *Rebuilder) endAbandonedClone(ctx context.Context, err error) error {
	if !errors.Is(err, mysqlctl.ErrAbandoned) {
		return err
	}
	return errors.Join(err,
		rb.sup.KillFor(context.WithoutCancel(ctx),
			supervisor.KillReplaced, fmt.Errorf("a cancelled CLONE statement is still running and would block the next CLONE: %w", err)))
}
