package setup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/backup"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/mysqlctl/process"
	"ha/xtra"
)

// restoreFile in the agent's data directory holds the [Restore.What] of the last restore that was begun.
var restoreFile = statefile.SetupRestore.Name

// Restore is the part of a request that starts the cluster from a backup.
type Restore struct {
	What    string // the store and the moment
	Replace bool
	// Choose returns the backup that Run would restore.
	Choose func(context.Context, config.Config) (string, error)
	Run    func(context.Context, config.Config) error
}

func (n *node) place() xtra.Place { return xtra.Place{DataDir: n.cfg.MySQL.DataDir} }

func (n *node) restoreInterrupted() bool {
	return fsutil.Exists(filepath.Join(n.cfg.DataDir, restoreFile)) && n.place().Interrupted()
}

func (n *node) restored() bool {
	return fsutil.Exists(filepath.Join(n.cfg.MySQL.DataDir, backup.RestoredFile)) && !n.place().Interrupted()
}

// needsRestore reports whether a restore is still to be done. It fails if the cluster would run on other data than
// the operator expects.
func (n *node) needsRestore() (bool, error) {
	file := filepath.Join(n.cfg.DataDir, restoreFile)
	begun, marked := statefile.SetupRestore.At(file).Mark()
	done := n.member() || n.restored()
	switch {
	case n.Restore == nil && marked && !done:
		return false, coded.Refused(coded.CodeNotReady, "the restore of %s has not finished", begun).
			WithHint("Run that `ha setup --restore` again. To go on without the backup, remove %s.", file)
	case n.Restore != nil && done && begun != strings.TrimSpace(n.Restore.What):
		return false, coded.Refused(coded.CodeNotEmpty, "this host is already set up with other data, which a restore never replaces").
			WithHint("Use another host, or see \"Correct a mistake\" in docs/start/install.md. `ha undo` repairs a running cluster.")
	}
	return n.Restore != nil && !done, nil
}

func (n *node) planRestore(ctx context.Context, p *Plan) error {
	chosen, err := n.Restore.Choose(ctx, n.cfg)
	if err != nil {
		return err
	}
	// An agent that starts at the next boot would create an empty cluster.
	if n.unit(ctx, agentUnit).inUse() {
		p.add("disable "+agentUnit+" during the restore", func(ctx context.Context) error { return n.switchUnits(ctx, "disable", "--now", agentUnit) })
	}
	if names, _ := n.place().Contents(); len(names) > 0 && !n.place().IsMountPoint() && !n.restoreInterrupted() { // otherwise the restore says what to do
		dir := n.place().RealPath()
		to := dir + ".before-" + time.Now().UTC().Format("20060102T150405")
		p.add("move "+dir+", which has no databases, to "+to, func(context.Context) error { return moveAside(dir, to) })
	}
	p.add("restore "+chosen+" and the logs after it", func(ctx context.Context) error {
		if err := errors.Join(os.MkdirAll(n.cfg.DataDir, 0o700), writing(filepath.Join(n.cfg.DataDir, restoreFile), n.Restore.What)(ctx)); err != nil {
			return err
		}
		return n.Restore.Run(ctx, n.cfg)
	})
	return nil
}

func moveAside(dir, to string) error {
	if pid, used := process.DataLockedBy(dir); used {
		return coded.Refused(coded.CodeMysqldRunning, "process %d still uses %s", pid, dir).WithHint("Stop that server, and run the command again.")
	}
	return errors.Join(os.Rename(dir, to), fsutil.SyncDir(filepath.Dir(dir)))
}
