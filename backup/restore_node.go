package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/raftnode"
)

// RestoreNode restores the backup and binary logs that r selects. The MySQL and agent data directories must be empty.
// The restored data starts a new cluster, unless the configuration names agents to join.
// For `ha restore --rescue` (r.Opened is set), it calls [Restore.Rescue], which leaves the node's own data alone.
func RestoreNode(ctx context.Context, cfg config.Config, r Restore, progress func(Progress)) (Restored, error) {
	cfg.SetDefaults()
	if err := cfg.Validate(); err != nil {
		return Restored{}, err
	}
	if cfg.Witness {
		return Restored{}, coded.Usage("a witness has no data to restore").WithHint("restore on a node with a mysqld")
	}
	if r.Opened == nil {
		if err := checkFresh(&cfg, &r); err != nil {
			return Restored{}, err
		}
	}
	r.Server, r.StartTimeout, r.Identities = host.MysqldConfig(&cfg, 1, host.RandomHex(16)), cfg.MySQL.StartTimeout, cfg.Backup.Identities()
	r.Member = cfg.OnlyJoins()
	if r.Planned != nil {
		p, err := r.dryRun(ctx)
		if p.Seconds > 0 { // show the plan even if there is not enough space
			err = cmp.Or(r.Planned(p), err)
		}
		return Restored{}, err
	}
	if err := host.PrepareDirs(&cfg); err != nil {
		return Restored{}, coded.Failed("prepare the directories that mysqld writes to: %w", err)
	}
	if r.Opened != nil {
		return r.untilUsable(ctx, func() (Restored, error) { return r.Rescue(ctx, progress) })
	}
	return r.Run(ctx, progress)
}

// checkFresh returns an error if the node already belongs to a cluster, or would join one after replaying binary logs.
func checkFresh(cfg *config.Config, r *Restore) error {
	switch _, err := os.Stat(filepath.Join(cfg.DataDir, raftnode.IDFile)); {
	case err == nil:
		return coded.Refused(coded.CodeNotEmpty, "%s is the data directory of an agent that belongs to a cluster", cfg.DataDir).
			WithHint("stop that agent and move the directory's contents elsewhere (node-id, token, raft.db ...); to only read the backup, use --rescue")
	case !errors.Is(err, fs.ErrNotExist):
		return coded.Failed("check whether this node already belongs to a cluster: %w", err)
	}
	if cfg.OnlyJoins() && r.Replace != nil {
		return coded.Usage("--replace starts a new cluster, but the configuration sets join").
			WithHint("remove join from the configuration, or add --found if it sets bootstrap_expect")
	}
	if cfg.OnlyJoins() && r.replays() {
		return coded.Usage("binary logs can be replayed only for a new cluster, but the configuration sets join").
			WithHint("a node that joins a cluster replicates missing transactions from the primary, so omit --binlogs and --until. " +
				"To start a new cluster instead, remove join from the configuration, or add --found if it sets bootstrap_expect")
	}
	return nil
}
