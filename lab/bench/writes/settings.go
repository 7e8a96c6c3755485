package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"ha/mysqlctl/option"

	"ha/lab/load"
)

var (
	sharedNames = regexp.MustCompile(`^(binlog_|log_bin_compress|log_(replica|slave)_updates|sync_binlog|innodb_|replica_|slave_|` +
		`performance_schema|tls_|ssl_cipher|have_ssl|transaction_isolation|tx_isolation|table_open_cache$|max_connections)`)
	pathNames  = regexp.MustCompile(`(dir|directories)$`)
	shownNames = regexp.MustCompile(`^(sync_binlog|innodb_flush_log_at_trx_commit|binlog_transaction_compression|log_bin_compress|` +
		`replica_parallel_workers|slave_parallel_threads)$`)
)

// mustMatch reports whether a variable must have the same value in every column.
func mustMatch(name string) bool {
	return sharedNames.MatchString(name) && !pathNames.MatchString(name)
}

// optionsOf returns the options that give another server the settings of one of ha's.
func optionsOf(pid int) (options []string, err error) {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	for arg := range strings.SplitSeq(string(line), "\x00") {
		if mustMatch(option.Name(arg)) {
			options = append(options, arg)
		}
	}
	return options, err
}

// show returns the names and values that a SHOW statement lists.
func show(ctx context.Context, db *sql.DB, what string) (map[string]string, error) {
	rows, err := load.Table(ctx, db, "SHOW GLOBAL "+what)
	values := map[string]string{}
	for _, row := range rows {
		values[row["Variable_name"]] = row["Value"]
	}
	return values, err
}

// checkSettings compares each server's variables with those of ha's server in the same role.
func checkSettings(ctx context.Context, columns []*column) error {
	var errs []error
	for i, s := range columns[0].servers {
		want, err := show(ctx, s.db, "VARIABLES")
		if err != nil {
			return err
		}
		for _, c := range columns {
			got, err := show(ctx, c.servers[i].db, "VARIABLES")
			if err != nil {
				return err
			}
			shown := "sync_relay_log=" + got["sync_relay_log"]
			for _, name := range slices.Sorted(maps.Keys(want)) {
				if mustMatch(name) && got[name] != want[name] {
					errs = append(errs, fmt.Errorf("server %d: %s is %q in %s and %q in ha", i+1, name, got[name], c.name, want[name]))
				}
				if shownNames.MatchString(name) {
					shown += " " + name + "=" + got[name]
				}
			}
			if i > 0 && got["group_replication_ssl_mode"] != "REQUIRED" {
				errs = append(errs, c.checkTLS(ctx, c.servers[i].db))
			}
			if i == 1 {
				fmt.Printf("a replica of %s: %s\n", c.name, shown)
			}
		}
	}
	return errors.Join(errs...)
}

func (c *column) checkTLS(ctx context.Context, replica *sql.DB) error {
	channels, err := load.Table(ctx, replica, "SHOW REPLICA STATUS")
	if err == nil && !slices.ContainsFunc(channels, func(row map[string]string) bool {
		return row["Source_SSL_Allowed"] == "Yes" || row["Master_SSL_Allowed"] == "Yes"
	}) {
		err = fmt.Errorf("%s replicates without TLS", c.name)
	}
	return err
}

// checkAcknowledged returns an error if the primary's commits do not wait for another host.
func (c *column) checkAcknowledged(ctx context.Context) error {
	status, err := show(ctx, c.servers[0].db, "STATUS LIKE 'Rpl_semi_sync%'")
	if err == nil && c.name != byGroup && status["Rpl_semi_sync_source_status"] != "ON" && status["Rpl_semi_sync_master_status"] != "ON" {
		err = errors.New("semi-sync is off")
	}
	return err
}
