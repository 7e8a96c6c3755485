package transfer

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/agent/cluster"
	"ha/agent/component"
	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// Tools are detected even if mysqld does not start: its version is read from the binary.
func TestEnginesOfAHost(t *testing.T) {
	dir := t.TempDir()
	for name, says := range map[string]string{
		"mysqld":         "mysqld  Ver 9.7.4 for Linux on x86_64 (MySQL Community Server - GPL)",
		"xtrabackup":     "xtrabackup version 9.7.4-1 based on MySQL server 9.7.4 Linux (x86_64) (revision id: 0)",
		"xbstream":       "",
		"mariadb-backup": "mariadb-backup based on MariaDB server 10.11.19-MariaDB debian-linux-gnu (x86_64)",
		"mbstream":       "",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\necho '"+says+"'\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	a := &Service{Env: &component.Env{Log: slog.New(slog.DiscardHandler), Config: &config.Config{MySQL: config.MySQL{Mysqld: filepath.Join(dir, "mysqld"), DataDir: dir, Options: []string{"--innodb-undo-directory=/elsewhere"}}}}}
	engines := func() []raftfsm.EngineReport {
		var r raftfsm.Report
		a.FillReport(&r)
		return r.Engines
	}
	if got := engines(); got != nil {
		t.Errorf("before anybody has looked: %+v", got)
	}
	if a.NoCopy() == "" {
		t.Error("an agent that has just started allows a rebuild")
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { a.detectEngines(ctx); close(done) }()
	polltest.Eventually(t, 20*time.Second, "the engines are detected", func() bool { return engines() != nil })
	cancel()
	<-done
	if no := a.NoCopy(); !strings.Contains(no, "innodb_undo_directory=/elsewhere") {
		t.Errorf("undo logs elsewhere: %q", no)
	}
	got := engines()
	if len(got) != 2 || got[0] != (raftfsm.EngineReport{Engine: raftfsm.EngineXtraBackup}) ||
		got[1].Engine != raftfsm.EngineMariaDBBackup || !strings.Contains(got[1].Unavailable, "copies MariaDB, and the server is MySQL 9.7.4") {
		t.Errorf("%+v", got)
	}
}

// On MariaDB, only the tool that was installed with the server applies.
func TestEnginesOfMariaDB(t *testing.T) {
	const version = "10.11.19-MariaDB"
	prefix := t.TempDir()
	t.Setenv("PATH", t.TempDir())
	install := func(name string) string {
		path := filepath.Join(prefix, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("#!/bin/sh\necho based on MariaDB server "+version+"\n"), 0o700)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	mysqld := install("sbin/mariadbd")
	got := checkEngines(t.Context(), mysqld, version)
	if len(got) != 3 || !got[0].Inapplicable || !strings.Contains(got[0].Unavailable, "MariaDB 10.11 has no CLONE") || !got[1].Inapplicable ||
		got[2].Inapplicable || !strings.Contains(got[2].Unavailable, "install the package mariadb-backup") {
		t.Errorf("without the tool: %+v", got)
	}
	install("bin/mariadb-backup")
	install("bin/mbstream")
	if got := checkEngines(t.Context(), mysqld, version); got[2] != (raftfsm.EngineReport{Engine: raftfsm.EngineMariaDBBackup}) {
		t.Errorf("with the tool: %+v", got)
	}
}

// The replicated state and package engine use the same engine names. An agent that cannot be a
// donor returns an error.
func TestUnusableEngines(t *testing.T) {
	a := &Service{Env: cluster.New(&component.Env{}).Env}
	for _, e := range raftfsm.Engines {
		o := raftfsm.Order{Copying: raftfsm.Copying{Engine: e}, Source: &raftfsm.Source{Node: "n9"}}
		want := "the donor is not a member"
		if !e.Streams() {
			want = "there is no engine"
		}
		if err := a.StreamCopy(t.Context(), o, t.TempDir(), func(mysqlctl.CloneProgress) {}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", e, err)
		}
	}
	w := httptest.NewRecorder()
	Unavailable(w, httptest.NewRequest(http.MethodPost, api.PathCopy, nil))
	if err := api.ReadError(w.Body.Bytes()); err == nil || err.Exit != coded.ExitBusy {
		t.Errorf("without a mysqld: %v", err)
	}
}
