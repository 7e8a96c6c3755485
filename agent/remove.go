package agent

import (
	"context"
	"errors"
	"slices"

	"ha/api"
	"ha/coded"
)

// A person removes a node in two steps: it is marked as leaving, and forgotten
// once nothing rests on it. Its agent, if it runs, stays up beside its read-only
// mysqld and does not join again by itself: for that its data dir is emptied
// and it is started with --join, as a new node.

// removedHint says how such a node comes back.
const removedHint = "to make it a new node: stop its agent and its mysqld, move everything except MySQL's data out of its data_dir, and start the agent with --join"

// isRemoved says that this node was removed from its cluster: the coordinator
// said so, or its own copy of the state, in which it was a member, does.
func (a *Agent) isRemoved() bool { return a.removed.Load() }

// watchRemoval notices that this node is forgotten.
func (a *Agent) watchRemoval(ctx context.Context) {
	was := false
	for {
		s, changed := a.fsm.Watch()
		if _, member := s.Member(a.id); member {
			was = true
		} else if was && s.Cluster != "" {
			a.noteRemoved()
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

func (a *Agent) noteRemoved() {
	if !a.removed.Swap(true) {
		a.log.Warn("this node was removed from the cluster: its mysqld stays read-only", "code", coded.CodeRemoved, "next", removedHint)
	}
}

// askRemoved learns whether this node was removed. Raft may have cut it off before its own copy of the state
// said so: it had just started, or was away.
func (a *Agent) askRemoved(ctx context.Context) {
	if _, err := a.describeSelf(ctx); isRemovedError(err) {
		a.noteRemoved()
	}
}

// isRemovedError says that a join was refused for that.
func isRemovedError(err error) bool {
	var e *coded.Error
	return errors.As(err, &e) && e.Word == coded.CodeRemoved
}

// removedIssue is shown by the agent of a removed node.
func (a *Agent) removedIssue(ctx context.Context, st api.Status) api.Status {
	known := slices.ContainsFunc(st.Nodes, func(n api.NodeStatus) bool { return n.ID == string(a.id) })
	if _, member := a.fsm.Member(a.id); member && !known && !a.isRemoved() {
		ctx, cancel := context.WithTimeout(ctx, statusBound)
		defer cancel()
		a.askRemoved(ctx)
	}
	if a.isRemoved() {
		st.Issues = slices.Insert(st.Issues, 0, api.Issue{Code: coded.CodeRemoved, Severity: api.Warning, Node: a.cfg.Name,
			Text: a.cfg.Name + ", whose agent answers, was removed from this cluster: its mysqld stays read-only", Next: removedHint})
	}
	return st
}
