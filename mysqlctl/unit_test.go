package mysqlctl

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"ha/mysqlctl/flavor/detect"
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
		// Tuning options apply only without a my.cnf.
		bare := New(Config{DataDir: "/none"}, nil).Options.startArgs(fl, "/init", ownSettings{})
		for _, tuned := range fl.TuningOptions() {
			if slices.Contains(args, tuned) || !slices.Contains(bare, tuned) {
				t.Errorf("%s: %s: %q, without a my.cnf %q", version, tuned, args, bare)
			}
		}
		if ours := slices.Index(args, "--max-relay-log-size=33554432"); ours < 0 || slices.Index(args, "--max-relay-log-size=0") < ours {
			t.Errorf("%s: the user cannot override the size of relay logs: %q", version, args)
		}
	}
}

func TestParallelApplierUnlessConfigured(t *testing.T) {
	const mysql, mariadb = "8.4.2", "10.11.6-MariaDB"
	for _, c := range []struct {
		version, file, option string
		want                  bool
	}{
		{mysql, "/my.cnf", "--replica_preserve_commit_order=ON", true},
		{mysql, "/my.cnf", "--slave-preserve-commit-order=0", false},
		{mysql, "/my.cnf", "--loose-slave_parallel_workers=2", false},
		{mysql, "", "--replica-parallel-type=database", false},
		{mariadb, "", "--max-connections=500", true},
		{mariadb, "", "--slave-parallel-threads=0", false},
		{mariadb, "", "--gtid-domain-id=2", false},
		{mariadb, "/my.cnf", "--max-connections=500", false},
	} {
		fl, err := detect.ForVersion(c.version)
		if err != nil {
			t.Fatal(err)
		}
		args := New(Config{DataDir: "/none", DefaultsFile: c.file}, nil).Options.userArgs(fl, []string{c.option}, nil)
		if slices.Contains(args, fl.ApplierOptions(false)[0]) != c.want {
			t.Errorf("%+v: %q", c, args)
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
