package mysqlctl

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"ha/mysqlctl/flavor/detect"
	"ha/mysqlctl/option"
)

func TestStartArgsOrder(t *testing.T) {
	for _, version := range []string{"5.7.44-log", "8.0.21", "8.0.22", "8.0.36", "8.4.2", "9.7.4-2"} {
		fl, err := detect.ForVersion(version)
		if err != nil {
			t.Fatal(err)
		}
		args := New(Config{DataDir: "/none", DefaultsFile: "/my.cnf", Options: []string{"--super-read-only=OFF", "--max-relay-log-size=0"}}, nil).Options.startArgs(fl, "/init", ownSettings{})
		if args[0] != "--defaults-file=/my.cnf" || slices.Index(args, "--super-read-only=ON") < slices.Index(args, "--super-read-only=OFF") {
			t.Errorf("%s: the order of %q", version, args)
		}
		if ours := slices.Index(args, "--max-relay-log-size=33554432"); ours < 0 || slices.Index(args, "--max-relay-log-size=0") < ours {
			t.Errorf("%s: the user cannot override the size of relay logs: %q", version, args)
		}
	}
}

func TestDefaultsUnlessConfigured(t *testing.T) {
	const mysql, mariadb = "8.4.2", "10.11.6-MariaDB"
	for _, c := range []struct {
		version, option, name string
		want                  bool
	}{
		{mysql, "--replica_preserve_commit_order=ON", "replica_parallel_workers", true},
		{mysql, "--slave-preserve-commit-order=0", "replica_parallel_workers", false},
		{mysql, "--loose-slave_parallel_workers=2", "replica_parallel_workers", false},
		{mysql, "--replica-parallel-type=database", "replica_parallel_workers", false},
		{mysql, "--skip-innodb-log-writer-threads", "innodb_log_writer_threads", false},
		{mariadb, "--gtid-domain-id=2", "slave_parallel_threads", true},
		{mariadb, "--slave-parallel-workers=0", "slave_parallel_threads", false},
		{mariadb, "--slave-parallel-threads=4", "slave_parallel_mode", false},
		{mariadb, "--slave-parallel-mode=optimistic", "slave_parallel_mode", false},
		{mariadb, "--slave-parallel-mode=optimistic", "slave_parallel_threads", false},
		{mariadb, "--slave-parallel-mode=MINIMAL", "slave_parallel_threads", true},
		{mariadb, "--max-connections=500", "binlog_expire_logs_seconds", true},
		{mariadb, "--expire-logs-days=0", "binlog_expire_logs_seconds", false},
	} {
		fl, err := detect.ForVersion(c.version)
		if err != nil {
			t.Fatal(err)
		}
		args := New(Config{DataDir: "/none", Options: []string{c.option}}, nil).Options.defaultArgs(fl)
		if option.Parse(args).Has(c.name) != c.want {
			t.Errorf("%+v: %q", c, args)
		}
		if args := New(Config{DataDir: "/none", DefaultsFile: "/unreadable.cnf"}, nil).Options.defaultArgs(fl); args != nil {
			t.Errorf("%q would override an unreadable my.cnf", args)
		}
	}
}

// Of the persisted settings only those are lost that ha sets.
func TestPersisted(t *testing.T) {
	s := New(Config{DataDir: t.TempDir()}, nil)
	file := filepath.Join(s.cfg.DataDir, "mysqld-auto.cnf")
	for text, want := range map[string]string{
		`{"Version":2,"mysql_dynamic_variables":{"max_connections":{"Metadata":{"Timestamp":1766210000123456},"Value":"500"}}}`: "",
		`{"a":{"super_read_only":{"Metadata":{},"Value":"ON"}}}`:                                                                `{"a":{}}`,
		`{"a":{"binlog_format":{"Value":"ROW"}}}`:                                                                               "",
		`{"a":{"binlog_format":{"Value":"STATEMENT"},"long_query_time":{"Value":"1"}}}`:                                         `{"a":{"long_query_time":{"Value":"1"}}}`,
		`{"a":{"performance_schema_digests_size":{"Value":"5000"},"port":{"Value":"3306"}}}`:                                    `{"a":{"performance_schema_digests_size":{"Value":"5000"}}}`,
		`{"a":{"report_port":{"Value":""},"rpl_semi_sync_source_enabled":{"Value":"ON"}}}`:                                      `{"a":{"report_port":{"Value":""}}}`,
		`{"Version":1,"mysql_server":{"max_connections":"500","read_only":"OFF"}}`:                                              `{"Version":1,"mysql_server":{"max_connections":"500"}}`,
		`{"a":`: "",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s.Files.resetGuardedPersisted()
		got, err := os.ReadFile(file)
		if err != nil || string(got) != cmp.Or(want, text) {
			t.Errorf("%s became %s: %v", text, got, err)
		}
		if before, err := os.ReadFile(file + ".before-ha"); want != "" && string(before) != text {
			t.Errorf("%s is not kept: %s, %v", text, before, err)
		}
	}
}

// Progress is reported even if the server does not answer, so that the caller can cancel a stalled clone.
func TestCloneProgressRepeatsWithoutAnswer(t *testing.T) {
	s := New(Config{DataDir: t.TempDir()}, nil)
	calls, done, ended := 0, make(chan error, 1), errors.New("ended")
	err := s.Cloner.watchClone(t.Context(), done, func(p CloneProgress) {
		if calls++; calls == 3 {
			done <- ended
		}
	})
	if !errors.Is(err, ended) || calls < 3 {
		t.Errorf("%v after %d calls", err, calls)
	}
}
