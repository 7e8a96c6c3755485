package unattended

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/config"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftnode"
)

type testClock struct{ now time.Duration }

func (c *testClock) Boottime() time.Duration { return c.now }

func TestKeepsCrashing(t *testing.T) {
	dir, clock := t.TempDir(), &testClock{time.Minute}
	start := func(after time.Duration, want bool) *Run {
		t.Helper()
		clock.now += after
		r, err := Begin(dir, "id", clock)
		if err != nil || r.KeepsCrashing() != want {
			t.Fatalf("keeps crashing: %v, %v", r.KeepsCrashing(), err)
		}
		return r
	}
	start(0, false)
	start(time.Hour, false) // one crash
	r := start(time.Second, true)
	if clock.now += stableAfter; r.KeepsCrashing() {
		t.Error("the agent has stayed up")
	}
	start(0, false)
	if err := start(time.Second, true).End(); err != nil {
		t.Fatal(err)
	}
	start(time.Second, false)
	start(time.Second, false)
}

func TestUnfitReplicaDoesNotAcknowledge(t *testing.T) {
	cfg := &config.Config{Name: "n2", MySQL: config.MySQL{DataDir: t.TempDir()}}
	with := func(code string) *mysqlctl.Status {
		return &mysqlctl.Status{Problems: []mysqlctl.Problem{{Code: code, Text: "x"}}}
	}
	if why := unfit(cfg, with(coded.CodeSyncRelay), false); why != "" {
		t.Errorf("a healthy replica: %s", why)
	}
	if unfit(cfg, with(coded.CodeFilter), false) == "" || unfit(cfg, with(coded.CodeFlushLog), false) == "" || unfit(cfg, &mysqlctl.Status{}, true) == "" {
		t.Error("an unfit replica would acknowledge")
	}
}

func TestHandOverExcludesAnAgent(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, raftnode.StoreFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	release, err := excludeAgent(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if _, err := excludeAgent(dir); coded.ExitCode(err) != coded.ExitBusy {
		t.Errorf("while the store is locked: %v", err)
	}
}

func TestDescribe(t *testing.T) {
	primary := func(dumps ...mysqlctl.DumpThread) mysqlctl.Status {
		st := mysqlctl.Status{DumpThreads: dumps}
		st.Source.Enabled, st.Source.On, st.Source.WaitForCount = true, true, 1
		return st
	}
	replica := &mysqlctl.ReplicaStatus{SourceHost: "db1"}
	for want, st := range map[string]mysqlctl.Status{
		"commits WAIT":             primary(mysqlctl.DumpThread{}),
		"replicas acknowledge its": primary(mysqlctl.DumpThread{SemiSync: true}),
		"wait for no replica":      {},
		"is read-only":             {SuperReadOnly: true},
		"does not acknowledge":     {Replica: replica},
		"and acknowledges":         {Replica: replica, ReplicaAck: true},
	} {
		if got := describe(&st); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
