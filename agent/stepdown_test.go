package agent

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/coordinator"
	"ha/agent/node/lease"
	"ha/agent/restart/shutdown"
	"ha/api"
	"ha/api/local"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/raftfsm"
)

// A node that is not the primary only transfers Raft leadership. Only its owner can use the agent's
// socket, and no other agent can request a handover on a primary's behalf.
func TestStepDownOfACoordinator(t *testing.T) {
	addrs := []string{testAddr(t), testAddr(t), testAddr(t)}
	var agents []*runningAgent
	for i, name := range []string{"w1", "w2", "w3"} {
		agents = append(agents, mustStart(t, voteOnly(t, name, addrs[i], addrs[:min(i, 1)]...)))
	}
	oneCluster(t, agents, 3)
	leader := -1
	eventually(t, 10*time.Second, "a leader that hears the others", func() (bool, string) {
		for i, a := range agents {
			if s, v, _, leading := a.conn.Coordinator.Status(); leading && coordinator.OtherVoter(&s, &v) != "" {
				leader = i
				return true, ""
			}
		}
		return false, ""
	})
	info, err := os.Stat(local.Socket(agents[leader].cfg.RuntimeDir, string(agents[leader].env.ID)))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("socket: %v, %v", info, err)
	}
	r, err := shutdown.StepDown(t.Context(), agents[leader].cfg, 5*time.Second)
	if err != nil || r.Done != api.StepDownNothing {
		t.Errorf("%+v, %v", r, err)
	}
	if agents[leader].conn.Raft.IsLeader() {
		t.Error("it still coordinates")
	}
	req := api.HandOver{From: agents[0].env.ID, Timeout: time.Second}
	if _, err := rpc.Call[struct{}](t.Context(), agents[1].env.HTTP, addrs[2], api.PathHandOver, req); err == nil {
		t.Error("asked in another's name")
	}
	if _, err := rpc.Call[api.StepDownReply](t.Context(), agents[1].env.HTTP, addrs[2], api.PathStepDown, api.StepDown{}); err == nil {
		t.Error("an agent asked another one to step down")
	}
}

// If no agent answers, mysqld is killed only if the last order made it the primary, and no file is
// created in a directory that holds no node.
func TestStepDownWithoutAgent(t *testing.T) {
	dir := t.TempDir()
	cfg := config.Config{Name: "n1", DataDir: dir, RuntimeDir: dir, Secret: wire.NewSecret()}
	cfg.SetDefaults()
	if _, err := shutdown.StepDown(t.Context(), cfg, time.Second); coded.ExitCode(err) != coded.ExitFailed {
		t.Errorf("without a node id: %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, "node-id"), []byte("0123456789abcdef\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	step := func(what string) {
		t.Helper()
		if r, err := shutdown.StepDown(t.Context(), cfg, time.Second); err != nil || r.Done != api.StepDownNothing {
			t.Errorf("%s: %+v, %v", what, r, err)
		}
	}
	step("no token file")
	if _, err := os.Stat(filepath.Join(dir, lease.TokenFile)); err == nil {
		t.Error("made a token file")
	}
	tokens, err := lease.OpenTokens(dir)
	if err != nil {
		t.Fatal(err)
	}
	step("a replica")
	if _, err := tokens.Accept(raftfsm.Order{To: "0123456789abcdef", Op: raftfsm.OpPromote, Token: raftfsm.Token{Epoch: 1, Index: 1, Step: 1}}); err != nil {
		t.Fatal(err)
	}
	if err := tokens.Close(); err != nil {
		t.Fatal(err)
	}
	step("a primary whose mysqld is dead already")
}
