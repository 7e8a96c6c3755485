package localdb

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"ha/agent/cluster"
	"ha/agent/component"
	"ha/config"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// oneVariable is a running mysqld with a single variable.
type oneVariable struct {
	mu    sync.Mutex
	value string
}

func (*oneVariable) PID() int { return 7 }

func (o *oneVariable) SetVariable(_ context.Context, v mysqlctl.Variable) (string, error) {
	return o.set(v.Value.(string)), nil
}

func (o *oneVariable) ReadVariable(context.Context, string) (string, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.value, nil
}

func (o *oneVariable) set(value string) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.value = value
	return value
}

// Values that an operator sets during maintenance stay until the maintenance ends.
func TestVariablesUnderMaintenance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := cluster.New(&component.Env{ID: "a", Config: &config.Config{}, Log: slog.New(slog.DiscardHandler)})
		conn.Config.MySQL.ReplicaVariables = config.Variables{"x": "configured"}
		index := uint64(0)
		apply := func(c raftfsm.Command) {
			t.Helper()
			index++
			s := conn.FSM.State()
			c.On = s.Version
			if r, _ := conn.FSM.Apply(&raft.Log{Index: index, Data: c.Encode()}).(raftfsm.Result); r.Dropped != "" {
				t.Fatalf("%s: %s", c.Kind, r.Dropped)
			}
		}
		policy := raftfsm.DefaultPolicy()
		apply(raftfsm.Command{Kind: raftfsm.CmdBootstrap, Cluster: "x", Policy: &policy, Level: raftfsm.LevelCurrent})
		apply(raftfsm.Command{Kind: raftfsm.CmdMember, Member: &raftfsm.Member{ID: "a", Name: "a"}})

		server := &oneVariable{}
		v := newVariables(conn.Env, server)
		v.Demoted(false)
		ctx, stop := context.WithCancel(t.Context())
		var run sync.WaitGroup
		run.Go(func() { _ = v.RunWithMysqld(ctx) })
		defer run.Wait()
		defer stop()
		expect := func(when, want string) {
			t.Helper()
			time.Sleep(30 * time.Second)
			synctest.Wait() // the reconciler also polls at this moment
			if got, _ := server.ReadVariable(ctx, "x"); got != want {
				t.Errorf("%s: %q, want %q", when, got, want)
			}
		}
		expect("at first", "configured")
		apply(raftfsm.Command{Kind: raftfsm.CmdMaintain, Node: "a", Why: "new disk"})
		server.set("by hand")
		expect("meanwhile", "by hand")
		apply(raftfsm.Command{Kind: raftfsm.CmdMaintain, Node: "a"})
		expect("afterwards", "configured")
	})
}
