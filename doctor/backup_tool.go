package doctor

import (
	"context"

	"ha/backup/engine"
	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
)

// backupTool reports a server that can be copied neither by CLONE nor by an installed tool.
func (h *Host) backupTool(ctx context.Context) []finding {
	version, err := mysqlctl.InstalledVersion(ctx, h.Mysqld.Mysqld)
	if err != nil {
		return nil // the check of mysqld's options reports this
	}
	fl, err := detect.ForVersion(version)
	if err != nil || fl.Has(flavor.Clone) {
		return nil
	}
	for _, e := range engine.All {
		if e.Server != fl.Product() {
			continue
		}
		if why := e.Beside(h.Mysqld.Mysqld).Check(ctx, version); why != "" {
			return []finding{{code: coded.CodeNoBackupTool, text: "this node cannot be copied, backed up or rebuilt: " + why}}
		}
	}
	return nil
}
