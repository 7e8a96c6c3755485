package doctor

import (
	"context"
	"path/filepath"
	"strings"

	"ha/config"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
)

// unencryptedCopies reports the unencrypted copies that ha keeps of an encrypted binary log.
func (h *Host) unencryptedCopies(ctx context.Context, monitor *mysqlctl.Monitor) []finding {
	variable := monitor.Flavor().Name(flavor.BinlogEncryption)
	if v, err := monitor.Globals(ctx, variable); err != nil || v[variable] != "1" {
		return nil
	}
	var places []string
	if c := h.Config; c.Archive.Dir != "" && len(c.Backup.Recipients) > 0 {
		places = append(places, "the archive's spool "+filepath.Join(c.DataDir, config.SpoolDir))
	} else if c.Archive.Dir != "" {
		places = append(places, "the archive "+c.Archive.Dir)
		if c.Backup.S3 != "" {
			places = append(places, "its copy in s3://"+c.Backup.S3)
		}
	}
	if len(h.Shared) > 0 {
		places = append(places, "the logs that wait for their upload in "+filepath.Join(h.Config.DataDir, config.UploadDir))
	}
	own := filepath.Join(h.Config.DataDir, "log")
	if logs, _ := filepath.Glob(filepath.Join(own, "binlog.*")); len(logs) > 0 {
		places = append(places, "this agent's log "+own)
	}
	if n, err := monitor.ReceivingAgents(ctx); err == nil && n > 0 {
		places = append(places, "the data_dir of the agents or witnesses that receive this server's binary log")
	}
	if len(places) == 0 {
		return nil
	}
	return []finding{{
		code: coded.CodeClearCopy,
		text: variable + " is ON, but " + monitor.Flavor().Product() +
			" decrypts the binary log when it sends it: row changes are stored unencrypted in " + strings.Join(places, ", and in "),
	}}
}
