package backups

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"

	"ha/internal/config"
	"ha/internal/fsutil"
)

// adoptedFile, in data_dir, remembers that the cluster has taken over a store of this host's ha.toml.
const adoptedFile = "backups-adopted.json"

type adoption struct {
	Host   map[string]string `json:"host"`
	Shared map[string]string `json:"shared"`
}

// unadopted returns the host's configuration without the store that the cluster's settings have, or once had. Its
// old schedule and retention must not come back when the cluster leaves that store, unless they have been edited since.
func (svc *Service) unadopted(shared map[string]string) *config.Config {
	name, now := filepath.Join(svc.Config.DataDir, adoptedFile), adoption{svc.Config.SharedBackup(), shared}
	cfg := svc.Config
	var before adoption
	if text, err := os.ReadFile(name); err == nil && json.Unmarshal(text, &before) == nil && maps.Equal(before.Host, now.Host) {
		svc.Log.Info("ignoring a store in ha.toml, because the cluster's settings have taken it over", "store", config.SharedPlace(before.Shared))
		return cfg.WithoutPlace(before.Shared).WithoutPlace(shared)
	}
	rest := cfg.WithoutPlace(shared)
	if rest == cfg {
		_ = os.Remove(name) // there is usually none
		return cfg
	}
	text, err := json.Marshal(now)
	if err == nil {
		err = fsutil.ReplaceDurably(name, text, 0o600)
	}
	if err != nil {
		svc.Log.Warn("cannot record that the cluster has taken over this host's backups", "err", err)
	}
	return rest
}
