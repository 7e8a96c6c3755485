package mariadb

import (
	"slices"
	"strings"

	"ha/mysqlctl/option"
)

func (server) DefaultOptions(configured option.Set) (options []string) {
	setsAny := func(names ...string) bool { return slices.ContainsFunc(names, configured.Has) }
	// MariaDB keeps binary logs until the disk is full. This is MySQL's default of 30 days.
	if !setsAny(expireSeconds, expireDays) {
		options = append(options, "--binlog-expire-logs-seconds=2592000")
	}
	// A parallel applier shares its syncs among transactions. Only this mode keeps the order between GTID domains.
	otherMode := setsAny("slave_parallel_mode") && !strings.EqualFold(configured.Text("slave_parallel_mode"), "minimal")
	if !otherMode && !setsAny("slave_parallel_threads", "slave_parallel_workers") {
		options = append(options, "--slave-parallel-threads=16", "--slave-parallel-mode=minimal")
	}
	return options
}

func (server) DefaultEnvironment() []string { return nil }
