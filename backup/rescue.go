// This file implements `ha restore --rescue`, which opens a backup in a temporary read-only server next to the live
// one.

package backup

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/binlog/summary"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/process"
	"ha/mysqlctl/replay"
	"ha/mysqlctl/temporary"
	"ha/xtra"
)

// rescuePoll is the interval for checking that the rescue server is still running.
const rescuePoll = 200 * time.Millisecond

// Rescue restores the backup to a temporary directory without touching the node's data, starts a read-only
// server there on a separate socket with the event scheduler off, and calls Opened. It removes the
// directory when ctx is done or that server is shut down. Neither case is an error.
func (r *Restore) Rescue(ctx context.Context, progress func(Progress)) (Restored, error) {
	r.Member = true
	if r.Work != nil {
		r.Server.Account.Extra = []string{"ALL ON *.*"} // only the temporary server is started with this account
	}
	out, need, err := r.plan(ctx)
	if err != nil {
		return out, err
	}
	err = datadir.MakePublicDir(filepath.Dir(r.place().RealPath()))
	if err == nil {
		_, err = r.place().MakeWorkParent()
	}
	if err == nil {
		err = os.MkdirAll(r.dir(), 0o750)
	}
	if err != nil {
		return out, coded.Failed("create %s: %w", r.dir(), err)
	}
	release, err := xtra.LockDir(r.dir())
	if errors.Is(err, xtra.ErrLocked) {
		return out, coded.Busy("another `ha restore --rescue` is running in %s", r.dir()).
			WithHint("stop that command first; a restore of tables counts as one too")
	}
	if err != nil {
		return out, coded.Failed("%w", err)
	}
	defer release()
	// The server of a killed rescue survives if it runs as another user.
	if err := temporary.Stop(temporary.New(r.Server, r.data(), os.DevNull, r.suffix(), r.Log), true); err != nil {
		return out, coded.Failed("stop the temporary server of an earlier restore: %w", err)
	}
	if err := r.clear(); err != nil {
		return out, err
	}
	if err := requireSpace(r.dir(), need, restoreSpaceHint); err != nil {
		return out, errors.Join(err, os.RemoveAll(r.dir()))
	}
	err = r.runTemporary(ctx, &out, progress)
	r.removeServerFiles()
	if out.Socket != "" && ctx.Err() != nil && errors.Is(err, context.Canceled) {
		err = nil
	}
	return out, err
}

// removeServerFiles removes the socket, its lock file and the pid file, which a killed mysqld leaves behind.
// It keeps them if they belong to a running mysqld, which is that of another rescue.
func (r *Restore) removeServerFiles() {
	socket := temporary.Socket(r.Server.Socket, r.suffix())
	lock, pidFile := socket+".lock", r.Server.PidFile+r.suffix()
	if process.IsServer(process.ReadPIDFile(lock), "") || process.IsServer(process.ReadPIDFile(pidFile), "") {
		return
	}
	for _, path := range []string{pidFile, socket, lock} {
		_ = os.Remove(path) // missing if mysqld was shut down or never started
	}
}

// Work uses the temporary server of a rescue. The account can read and change all its data. next is nil unless the
// replay has stopped at a GTID.
type Work func(ctx context.Context, m Restored, account mysqlctl.Account, next *Next) error

// Next is the transaction before which the replay has stopped.
type Next struct {
	summary.Transaction
	// Apply executes it on the temporary server.
	Apply func(context.Context) error
}

// next finds the transaction that r.Until names in the staged logs.
func (r *Restore) next(ctx context.Context, server *mysqlctl.Server, m *Restored) (*Next, error) {
	if r.Until.GTID.IsEmpty() || !m.Reached {
		return nil, nil
	}
	id := r.Until.Transaction()
	var damage error
	for _, log := range slices.Backward(slices.Concat(r.staged...)) {
		var next *Next
		err := replay.ScanLog(ctx, log, func(t summary.Transaction) bool {
			if t.GTID == id {
				next = &Next{t, func(ctx context.Context) error {
					return replay.New(server).ApplyNext(ctx, m.Set, log, r.Until.GTID, r.StartTimeout)
				}}
			}
			return next == nil
		})
		if next != nil || ctx.Err() != nil {
			return next, ctx.Err()
		}
		damage = cmp.Or(err, damage)
	}
	return nil, coded.Refused(coded.CodeBadLog, "read the transaction %s: %w", id, cmp.Or(damage, binlog.ErrUnreadable)).
		WithHint("name another server's logs with --binlogs, or give --until a time before the transaction")
}

// keepOpen runs r.Work, or else waits until ctx is done or the server exits.
func (r *Restore) keepOpen(ctx context.Context, server *mysqlctl.Server, m *Restored) error {
	m.Socket = temporary.Socket(r.Server.Socket, r.suffix())
	if err := r.Opened(*m); err != nil {
		return err
	}
	if r.Work != nil {
		next, err := r.next(ctx, server, m)
		if err != nil {
			return err
		}
		return r.Work(ctx, *m, r.Server.Account, next)
	}
	for server.Process.Alive() {
		if err := wait.For(ctx, rescuePoll); err != nil {
			return err
		}
	}
	return nil
}
