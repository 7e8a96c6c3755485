// This file notices that this node was removed, and rejects the agents that `ha recover` has excluded.

package cluster

import (
	"context"
	"net/http"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/raftfsm"
)

// A node is removed in two steps: it is marked as leaving, and deleted once nothing depends on it. Its agent
// keeps running, and its mysqld stays read-only. To rejoin, the agent needs an empty data_dir and --join.

// RemovedHint tells an operator how to bring a removed node back.
const RemovedHint = "to add the host again as a new node: stop its agent and its mysqld, " +
	"move everything except MySQL's data out of its data_dir, and start the agent with --join"

// Removed reports whether this node was removed from its cluster.
func (cn *Conn) Removed() bool { return cn.removed.Load() }

// watchRemoval detects that this node was deleted from the cluster.
func (cn *Conn) watchRemoval(ctx context.Context) {
	was := false
	for {
		s, changed := cn.Watch()
		if _, member := s.Member(cn.ID); member {
			was = true
		} else if was && s.Cluster != "" {
			cn.MarkRemoved()
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// MarkRemoved records that this node was removed from its cluster.
func (cn *Conn) MarkRemoved() {
	if !cn.removed.Swap(true) {
		cn.Log.Warn("this node was removed from the cluster: its mysqld stays read-only", "code", coded.CodeRemoved, "next", RemovedHint)
	}
}

// fromOldGroup returns an error if `ha recover` has excluded either the given node or this node from the Raft group.
func (cn *Conn) fromOldGroup(id raftfsm.NodeID) error {
	l := cn.Raft.Generation()
	if l.Excludes(string(cn.ID)) {
		id = cn.ID
	}
	if !l.Excludes(string(id)) {
		return nil
	}
	return coded.Refused(coded.CodeLeftBehind, "`ha recover` has excluded node %s from the cluster (recovery %s)", id, l).WithHint("%s", RemovedHint)
}

// RejectAbandoned rejects requests from agents that `ha recover` has excluded, because they may still run the
// old Raft group and send orders. Two routes stay open so that those agents can learn of the recovery. Agents
// of an earlier release are told only that they were removed.
func (cn *Conn) RejectAbandoned(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := cn.fromOldGroup(raftfsm.NodeID(wire.PeerName(r.TLS)))
		switch {
		case err == nil, r.URL.Path == api.PathSurvivor, r.URL.Path == api.PathPing:
			h.ServeHTTP(w, r)
		case r.URL.Path == api.PathJoin:
			rpc.Reply(w, api.JoinReply{Refused: true, Code: coded.CodeRemoved, Err: err.Error()}, nil)
		default:
			rpc.Reply(w, nil, err)
		}
	})
}

// GivenUp returns the nodes that `ha recover` has excluded from the cluster.
func (cn *Conn) GivenUp() (out []raftfsm.NodeID) {
	for _, n := range cn.Raft.Generation().GivenUp {
		out = append(out, raftfsm.NodeID(n.ID))
	}
	return out
}
