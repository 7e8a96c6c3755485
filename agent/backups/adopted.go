package backups

import (
	"maps"
	"os"

	"ha/config"
	"ha/internal/statefile"
)

type adoption struct {
	Host   map[string]string `json:"host"`
	Shared map[string]string `json:"shared"`
}

// unadopted returns the host's configuration without the store that the cluster's settings have, or once had. Its
// old schedule and retention must not come back when the cluster leaves that store, unless they have been edited since.
func (svc *Service) unadopted(shared map[string]string) *config.Config {
	file, now := statefile.BackupsAdopted.In(svc.Config.DataDir), adoption{svc.Config.SharedBackup(), shared}
	cfg := svc.Config
	before, found, err := statefile.ReadJSON[adoption](file)
	if err != nil && cfg.WithoutPlace(shared) == cfg {
		svc.Log.Warn("ignoring a store in ha.toml, because the cluster's settings may have taken it over", "err", err)
		return cfg.WithoutPlace(now.Host)
	}
	if found && maps.Equal(before.Host, now.Host) {
		svc.Log.Info("ignoring a store in ha.toml, because the cluster's settings have taken it over", "store", config.SharedPlace(before.Shared))
		return cfg.WithoutPlace(before.Shared).WithoutPlace(shared)
	}
	rest := cfg.WithoutPlace(shared)
	if rest == cfg {
		_ = os.Remove(file.String()) // there is usually none
		return cfg
	}
	if err := file.WriteJSON(now); err != nil {
		svc.Log.Warn("cannot record that the cluster has taken over this host's backups", "err", err)
	}
	return rest
}
