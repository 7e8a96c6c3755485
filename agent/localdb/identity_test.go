package localdb

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"ha/agent/component"
	"ha/agent/node/mysqld"
	"ha/config"
	"ha/config/host"
	"ha/mysqlctl"
	"ha/raftfsm"
)

type clusterWithState struct {
	component.Cluster
	state raftfsm.State
}

func (c clusterWithState) CachedState() raftfsm.State { return c.state }
func (clusterWithState) Record(string)                {}

type noProcess struct{ mysqld.Lifecycle }

func (noProcess) Start(context.Context) error { return nil }

// Of two members with one auto.cnf, the primary keeps it. The other loses it, and its data have to be compared.
func TestCopyLosesItsIdentity(t *testing.T) {
	const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562"
	state := raftfsm.State{Primary: "a", Members: []raftfsm.Member{{ID: "a", Name: "n1", ServerUUID: uuid}, {ID: "b", Name: "n2"}}}
	for id, want := range map[raftfsm.NodeID]string{"a": uuid, "b": ""} {
		dir := t.TempDir()
		for name, text := range map[string]string{"auto.cnf": "[auto]\nserver-uuid=" + uuid, host.ClusterFile: "x"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		env := &component.Env{ID: id, Cluster: clusterWithState{state: state}, Log: slog.New(slog.DiscardHandler), Config: &config.Config{MySQL: config.MySQL{DataDir: dir}}}
		if err := (uniqueServer{noProcess{}, env, mysqlctl.Config{DataDir: dir}}).Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got, err := mysqlctl.ServerUUIDIn(dir); err != nil || got != want || host.Unverified(env.Config) != (want == "") {
			t.Errorf("%s starts as %q, unverified: %v: %v", id, got, host.Unverified(env.Config), err)
		}
	}
}
