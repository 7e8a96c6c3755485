package mysync

import (
	"encoding/json"
	"os"
	"path/filepath"

	"ha/lab/bench/bare"
)

// dirOf returns the directory of a server's mysync process.
func (c *Cluster) dirOf(s *bare.Server) string { return filepath.Join(c.Dir, "mysync-"+s.Name) }

func (c *Cluster) file(s *bare.Server) string { return filepath.Join(c.dirOf(s), "mysync.yaml") }

// configure writes the settings for the fastest failover. With a shorter db_timeout, mysync abandons
// statements on a busy server and starts over.
func (c *Cluster) configure(s *bare.Server, zooKeeper string) error {
	dir := c.dirOf(s)
	settings, err := json.Marshal(map[string]any{ // which is YAML, too
		"hostname": s.IP, "log": "/dev/stderr", "loglevel": "Warn",
		"lockfile": filepath.Join(dir, "lock"), "info_file": filepath.Join(dir, "info"), "emergefile": filepath.Join(dir, "emerge"),
		"resetupfile": filepath.Join(dir, "resetup"), "maintenancefile": filepath.Join(dir, "maintenance"),
		"zookeeper": map[string]any{"hostname": s.IP, "namespace": "/bench", "hosts": []string{zooKeeper}, "session_timeout": "1s",
			"random_host_provider": map[string]any{"retry_jitter": "100ms"}},
		"mysql": map[string]any{
			"user":                         account,
			"password":                     account,
			"replication_user":             "repl",
			"replication_password":         "repl",
			"replication_connect_retry":    1,
			"replication_heartbeat_period": 1,
			"pid_file":                     filepath.Join(s.Dir, "pid"),
			"error_log":                    filepath.Join(s.Dir, "log.err"),
			"data_dir":                     "/",
		}, // mysync checks that this mount point is writable
		"critical_disk_usage": 100,
		"semi_sync":           true,
		"failover":            true, "failover_delay": "0s", "failover_cooldown": "0s",
		"tick_interval": "100ms", "healthcheck_interval": "100ms", "db_timeout": "500ms", "db_lost_check_timeout": "500ms",
	})
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(c.file(s), settings, 0o600)
}
