package mysql

import (
	"strings"

	"ha/mysqlctl/option"
)

func (d serverPart) DefaultOptions(configured option.Set) (options []string) {
	// With fewer than 32 processors, MySQL 9 turns off the log writer threads. Commits then sometimes miss a wakeup,
	// and all stall for 100 ms.
	if !configured.Has("innodb_log_writer_threads") {
		options = append(options, "--loose-innodb-log-writer-threads=ON")
	}
	// While all workers wait for the disk, the applier spins looking for a free one. With MySQL's default of 4, that uses
	// most of a processor. Before 8.0.27, workers do not preserve the commit order by default.
	if d.atLeast(8, 0, 27) && !configuresApplier(configured) {
		options = append(options, "--replica-parallel-workers=16")
	}
	return options
}

// DefaultEnvironment makes glibc return blocks of 4 MiB and more to the kernel when they are freed. Each worker of the
// applier has a queue of 8 MiB. By default, glibc raises its threshold above that size and keeps such blocks in each of
// its arenas, so that mysqld grows whenever the applier restarts. A fixed threshold also fixes the one for trimming,
// which gets twice the value, as glibc would choose.
func (serverPart) DefaultEnvironment() []string {
	return []string{"MALLOC_MMAP_THRESHOLD_=4194304", "MALLOC_TRIM_THRESHOLD_=8388608"}
}

// configuresApplier reports whether the user has chosen the number of workers, or lets them commit in any order.
func configuresApplier(configured option.Set) bool {
	for name, o := range configured {
		switch value := o.Value(); {
		case strings.HasSuffix(name, "_parallel_workers"),
			strings.HasSuffix(name, "_parallel_type") && strings.EqualFold(value, "DATABASE"),
			strings.HasSuffix(name, "_preserve_commit_order") && value != "1" && !strings.EqualFold(value, "ON"):
			return true
		}
	}
	return false
}
