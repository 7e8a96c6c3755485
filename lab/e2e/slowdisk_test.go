package e2e

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// Where mysqld acknowledges on slow disks, ha doctor recommends the agents. With acks_by=auto
// they take over. Writers notice nothing of that, and lose nothing when the primary's host dies.
func TestSlowDisk(t *testing.T) {
	mysqltest.Mysqld(t)
	binary := filepath.Join(t.TempDir(), "ha")
	if err := stage.Build(t.Context(), binary, "-ldflags", "-X ha/mysqlctl.syncTakes=2ms", "ha"); err != nil {
		t.Fatal(err)
	}
	st, err := stage.UpWith(t.Context(), binary, sandbox.Options{Base: "127.0.158.0", Witnesses: -1})
	if err != nil {
		t.Fatal(err)
	}
	e := loaded(t, st)
	e.byMysqld()
	e.eventually(2*time.Minute, "doctor's advice", func() (bool, string) {
		// The exit code depends on what else this machine has.
		out, _ := exec.CommandContext(t.Context(), binary, "doctor", "--config", filepath.Join(st.NodeDir("n1"), "ha.toml")).CombinedOutput()
		return strings.Contains(string(out), "ha config set acks_by=agent"), string(out)
	})
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := st.AwaitAcksBy(ctx, 0); err != nil {
		t.Fatal(err)
	}
	if err := st.Set(ctx, "acks_by="+string(raftfsm.AcksByAuto)); err != nil {
		t.Fatal(err)
	}
	if err := st.AwaitAcksBy(ctx, len(st.Nodes)-1); err != nil {
		t.Fatal(err)
	}
	e.grow(200)
	if gap := load.Gap(e.load.Acks(), began, time.Now()); gap > time.Second {
		t.Errorf("writers waited for %s when the agents began to acknowledge", gap)
	}
	before, at := e.healthy(), time.Now()
	e.kill(before.Primary, sandbox.KillHost)
	e.takenOver(before.Primary, at, 30*time.Second)
	e.start(before.Primary)
	e.healthy()
	if err := st.Set(t.Context(), "acks_by="+string(raftfsm.AcksByMysqld)); err != nil {
		t.Error(err)
	}
	if err := st.AwaitAcksBy(ctx, 0); err != nil {
		t.Error(err)
	}
	e.grow(200)
	e.check()
}
