package doctor

import (
	"context"

	"ha/backup/engine"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
)

// copying reports what keeps this node's data from being copied: by CLONE, or by the tool of a server that has no CLONE.
func (h *Host) copying(ctx context.Context) []finding {
	version, _ := mysqlctl.InstalledVersion(ctx, h.Mysqld.Mysqld) // the check of mysqld's options reports an error
	fl, err := detect.ForVersion(version)
	if err != nil || fl.Has(flavor.Clone) {
		return h.address()
	}
	for _, e := range engine.All {
		if e.Name != fl.CopyTool() {
			continue
		}
		if why := e.InstalledWith(h.Mysqld.Mysqld).Check(ctx, version); why != "" {
			return []finding{{code: coded.CodeNoBackupTool, text: "this node cannot be copied, backed up or rebuilt: " + why}}
		}
	}
	return nil
}
