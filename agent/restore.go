package agent

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"ha/backup"
	"ha/coded"
	"ha/config"
	"ha/raftnode"
)

// Restore puts a backup in the place of this node's data, which has to be empty. The
// node is one that no agent has run on, or whose agent's data dir was emptied: what
// that remembers is of other data. A founder's data become a new cluster's; where the
// configuration names agents to join they stay those of the cluster that they are of.
// r says which backup, and what is replayed over it; the rest of it is set here. With
// r.Opened it is a rescue, which works on any node and leaves its data alone.
func Restore(ctx context.Context, cfg config.Config, r backup.Restore, progress func(backup.Progress)) (backup.Restored, error) {
	cfg.SetDefaults()
	if err := cfg.Validate(); err != nil {
		return backup.Restored{}, err
	}
	if cfg.Witness {
		return backup.Restored{}, coded.Usage("a witness has no data to restore").WithHint("restore on a node with a mysqld")
	}
	if r.Opened == nil {
		if err := checkFresh(&cfg, &r); err != nil {
			return backup.Restored{}, err
		}
	}
	if err := makeRoom(&cfg); err != nil {
		return backup.Restored{}, coded.Failed("prepare the directories of mysqld's user: %w", err)
	}
	r.Server, r.StartTimeout = mysqldOf(&cfg, 1, random(16)), cfg.MySQL.StartTimeout
	if r.Opened != nil {
		return r.Rescue(ctx, progress)
	}
	r.Member = cfg.OnlyJoins()
	return r.Run(ctx, progress)
}

// checkFresh refuses a node that cannot start on restored data.
func checkFresh(cfg *config.Config, r *backup.Restore) error {
	switch _, err := os.Stat(filepath.Join(cfg.DataDir, raftnode.IDFile)); {
	case err == nil:
		return coded.Refused(coded.CodeNotEmpty, "%s is the data dir of an agent that belongs to a cluster", cfg.DataDir).
			WithHint("stop that agent and move what is in there away (node-id, token, raft.db ...); to only read the backup, use --rescue")
	case !errors.Is(err, fs.ErrNotExist):
		return coded.Failed("look for a node id: %w", err)
	}
	if cfg.OnlyJoins() && r.Logs != "" {
		return coded.Usage("logs are replayed for a new cluster only, and the configuration has join").
			WithHint("a node that joins gets what it lacks from the primary: omit --binlogs and --until. For a new cluster remove join, or with bootstrap_expect add --found")
	}
	return nil
}
