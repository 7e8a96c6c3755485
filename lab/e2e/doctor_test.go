package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
)

// doctor returns the codes that `ha doctor` reports on a node, each with the fix it applied.
func (e *e2e) doctor(node string, flags ...string) map[string]string {
	e.Helper()
	ctx, cancel := context.WithTimeout(e.Context(), time.Minute)
	defer cancel()
	args := append([]string{"doctor", "-o", "json", "--config", filepath.Join(e.NodeDir(node), "ha.toml")}, flags...)
	out, err := exec.CommandContext(ctx, e.Binary, args...).Output()
	var d api.Diagnosis
	if failed := (*exec.ExitError)(nil); err != nil && (!errors.As(err, &failed) || failed.ExitCode() != 1) || json.Unmarshal(out, &d) != nil {
		e.Fatalf("ha %v: %v\n%s", args, err, out)
	}
	if len(d.Skipped) > 0 {
		e.Errorf("%s: not looked at: %q", node, d.Skipped)
	}
	found := map[string]string{}
	for _, f := range d.Findings {
		if f.Code != "HA-CLOCK" { // depends on the test machine
			found[f.Code] = f.Fixed
		}
	}
	return found
}

// `ha doctor` finds nothing on a healthy cluster under load. It uses the agent's view of the
// cluster, or queries mysqld directly if there is no agent.
func TestDoctor(t *testing.T) {
	e := newE2E(t, "127.0.79.0")
	st := e.healthy()
	for _, q := range []string{"CREATE USER dba@'%' IDENTIFIED BY 'Secret-123'", "GRANT ALL ON *.* TO dba@'%' WITH GRANT OPTION"} { // as in the installation guide
		if _, err := e.root(st.Primary).Exec(q); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range st.Nodes {
		if found := e.doctor(n.Name); len(found) > 0 {
			t.Errorf("%s is well, and has %q", n.Name, found)
		}
	}

	if _, err := e.root(st.Primary).Exec("SET GLOBAL sync_binlog = 0"); err != nil {
		t.Fatal(err)
	}
	e.eventually(20*time.Second, "the cluster knows of it", func() (bool, string) {
		return slices.ContainsFunc(e.status().Issues, func(i api.Issue) bool { return i.Code == "HA-SYNC-BINLOG" }), ""
	})
	if found := e.doctor(st.Primary, "--fix"); found["HA-SYNC-BINLOG"] == "" {
		t.Errorf("not fixed: %q", found)
	}
	if found := e.doctor(st.Primary); len(found) > 0 {
		t.Errorf("fixed, and found again: %q", found)
	}

	i := slices.IndexFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name != st.Primary })
	replica := st.Nodes[i].Name
	e.ha("config", "set", "rebuild_diverged=false")
	e.writeOnReplica(replica, "CREATE DATABASE only_here")
	e.eventually(20*time.Second, "rows that only "+replica+" has are found", func() (bool, string) {
		_, is := e.doctor(replica)["HA-ERRANT"]
		return is, ""
	})

	e.kill(replica, sandbox.KillAgent)
	if _, err := e.root(replica).Exec("SET GLOBAL replica_exec_mode = IDEMPOTENT"); err != nil {
		t.Fatal(err)
	}
	if _, is := e.doctor(replica)["HA-EXEC-MODE"]; !is {
		t.Error("without its agent, nothing is found in mysqld")
	}
}
