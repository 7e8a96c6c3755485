package notify

import (
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"ha/agent/cluster"
	"ha/agent/component"
	"ha/internal/statefile"
	"ha/raftfsm"
)

// Each agent uses its own Outbox until all of them support shared records.
func TestSharedStore(t *testing.T) {
	conn := cluster.New(&component.Env{})
	index := uint64(0)
	apply := func(c raftfsm.Command) {
		t.Helper()
		index++
		if r, _ := conn.FSM.Apply(&raft.Log{Index: index, Data: c.Encode()}).(raftfsm.Result); r.Dropped != "" {
			t.Fatalf("%s: %s", c.Kind, r.Dropped)
		}
	}
	policy := raftfsm.DefaultPolicy()
	apply(raftfsm.Command{Kind: raftfsm.CmdBootstrap, Cluster: "x", Policy: &policy, Level: 1})
	path := filepath.Join(t.TempDir(), statefile.ClusterNotified.Name)
	store := &sharedStore{conn.Env, OpenFile(path, slog.New(slog.DiscardHandler))}
	if err := store.Change(t.Context(), func(b *Outbox) { b.By = "own" }); err != nil {
		t.Fatal(err)
	}
	if by := store.Read().By; by != "own" {
		t.Errorf("at level 1: %q", by)
	}
	apply(raftfsm.Command{Kind: raftfsm.CmdLevel, Level: raftfsm.LevelCurrent, On: 1})
	if by := store.Read().By; by != "own" {
		t.Errorf("before there is a page: %q", by)
	}
	apply(raftfsm.Command{Kind: raftfsm.CmdSharedRecord, SharedRecord: &raftfsm.SharedRecord{Key: recordKey, Text: Changed("", func(b *Outbox) { b.By = "all" })}})
	if by := store.Read().By; by != "all" {
		t.Errorf("with a page: %q", by)
	}
	if again := OpenFile(path, slog.New(slog.DiscardHandler)).Read().By; again != "own" {
		t.Errorf("after a restart: %q", again)
	}
}
