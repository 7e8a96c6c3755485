package agent

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"ha/agent/node/nodetest"
	"ha/api"
	"ha/raftfsm"
)

// recoveryTimeout is how long the cluster may take to become healthy once all faults have ended.
const recoveryTimeout = 5 * time.Minute

// awaitHealth waits until the status is ok and a client's row is acknowledged (L1).
func (h *history) awaitHealth(what string) {
	began := h.now()
	for {
		ok, seen := h.healthy(began)
		if ok {
			return
		}
		if h.now()-began > recoveryTimeout {
			h.t.Fatalf("%v: waited %v until %s: %s", h.now(), recoveryTimeout, what, seen)
		}
		if h.now()-began > time.Minute && h.noReplicaCanFollow() {
			h.set("availability", "available") // as the status advises
		}
		h.pass(500 * time.Millisecond)
	}
}

// noReplicaCanFollow reports whether a strict policy blocks all commits, because each replica is new, is being rebuilt,
// or has transactions that the primary lacks, and each witness has lost its log.
func (h *history) noReplicaCanFollow() bool {
	c, s := h.coordinator()
	if c == nil || s.Policy.Availability != raftfsm.Strict || s.Primary == "" {
		return false
	}
	primary := h.primaryOf(&s)
	atPrimary := primary.db.CurrentPosition().Executed
	return !slices.ContainsFunc(h.membersExcept(primary), func(host *bubbleHost) (canFollow bool) {
		if host.db == nil {
			m, _ := s.Member(host.env.ID)
			return host.env.LastReport().ServerUUID == m.ServerUUID
		}
		host.db.View(func(db *nodetest.State) {
			canFollow = !db.Executed.IsEmpty() && atPrimary.Contains(db.Executed.Union(db.Logged))
		})
		return canFollow && !s.Rebuilding(host.env.ID)
	})
}

func (h *history) healthy(since time.Duration) (bool, string) {
	c, s := h.coordinator()
	if c == nil {
		return false, "there is no coordinator"
	}
	status, _ := c.conn.CoordinatorStatus(h.t.Context())
	settled := len(s.Members) == len(h.members) && s.Phase == raftfsm.PhaseSettled && s.Intent == nil
	if status.Health != api.HealthOK || !settled {
		return false, fmt.Sprintf("the status is %s with %d members: %s\n%+v", status.Health, len(s.Members), status.Doing, status.Issues)
	}
	primary := h.primaryOf(&s)
	for _, host := range h.servers() {
		if host != primary && !host.follows(primary) {
			return false, fmt.Sprintf("%s does not follow %s", host.name, primary.name)
		}
	}
	rows := h.acked(max(since, h.now()-time.Second))
	return len(rows) > 0, "no row is acknowledged"
}

// checkAck checks that an agent acknowledges only what it has synced, and only what its mysqld could fetch from it.
func (h *history) checkAck(ack nodetest.AgentAck) {
	row := rowInLog.FindString(ack.Body)
	if row != "" && !h.diskAt(ack.Host).hasSynced(row) {
		h.t.Errorf("%v: the agent on %s has acknowledged %q before syncing it", h.now(), ack.Host, ack.Body)
	}
	if ack.Body == row+nodetest.Nontransactional && ack.AheadOfMysqld {
		h.t.Errorf("%v: the agent on %s has acknowledged %q before its mysqld has received it", h.now(), ack.Host, ack.Body)
	}
}

// checkTokens checks that no agent forgets an order that it has reported (R7).
func (h *history) checkTokens() {
	for _, host := range h.members {
		if !host.alive() || host.env.Node() == nil {
			continue
		}
		r, seen := host.env.LastReport(), h.tokens[host]
		switch {
		case r.Mysqld == "": // it has not reported yet
		case len(seen) == 0 || r.Token.Compare(seen[len(seen)-1]) > 0:
			h.tokens[host] = append(seen, r.Token)
		case r.Token != seen[len(seen)-1]:
			h.t.Fatalf("%v: the token of %s has gone back from %v to %v", h.now(), host.name, seen[len(seen)-1], r.Token)
		}
	}
}

// checkEpochs checks that all agents know the same primary for an epoch (S3).
func (h *history) checkEpochs() {
	for _, host := range h.members {
		if !host.alive() || host.env.Node() == nil {
			continue
		}
		s := host.conn.FSM.State()
		if s.Phase != raftfsm.PhaseSettled {
			continue
		}
		if known, seen := h.primaries[s.Epoch]; seen && known != s.Primary {
			h.t.Fatalf("%v: epoch %d has the primaries %s and %s", h.now(), s.Epoch, s.Name(known), s.Name(s.Primary))
		}
		h.primaries[s.Epoch] = s.Primary
	}
}

// checkWriters checks that servers have accepted writes one after the other (S1): a server that confirms a row has
// executed the last row that was confirmed anywhere before that write began.
func (h *history) checkWriters() {
	rows := h.acked(0)
	for _, later := range rows {
		earlier := rows[max(later.earlier-1, 0)]
		if earlier.on != later.on && !later.after.Contains(earlier.gtid()) {
			h.t.Fatalf("%s has confirmed %s at %v without %s, which %s had confirmed at %v", later.on.name, later.key, later.at,
				earlier.key, earlier.on.name, earlier.at)
		}
	}
}

// checkAllServers checks that every server gets every acknowledged row (S2) and the same other rows (S5), and that
// the agents then commit nothing (L4).
func (h *history) checkAllServers() {
	rowsOn := func(host *bubbleHost) (rows map[string]string) {
		host.db.View(func(s *nodetest.State) { rows = maps.Clone(s.Rows) })
		return rows
	}
	servers := h.servers()
	first := servers[0]
	h.within(10*time.Second, "all servers have the same rows", func() (bool, string) {
		i := slices.IndexFunc(servers, func(host *bubbleHost) bool { return !maps.Equal(rowsOn(host), rowsOn(first)) })
		other := servers[max(i, 0)]
		return i < 0, fmt.Sprintf("%s has %s, but %s has %s", other.name, other.db.CurrentPosition().Executed, first.name, first.db.CurrentPosition().Executed)
	})
	h.checkRows(first)
	h.within(10*time.Second, "the accounts of all members are unlocked", h.accountsUnlocked) // unlocking one is a commit
	h.pass(time.Second)
	idle := rowsOn(first)
	h.pass(2 * time.Second)
	if !maps.Equal(rowsOn(first), idle) {
		h.t.Errorf("%v: an idle cluster has committed", h.now())
	}
}

// accountsUnlocked reports whether no server has locked the replication account of a member.
func (h *history) accountsUnlocked() (bool, string) {
	c, s := h.coordinator()
	if c == nil {
		return false, "there is no coordinator"
	}
	for _, host := range h.servers() {
		locked := host.env.LastReport().Locked
		for _, m := range s.LogMembers() {
			if slices.Contains(locked, m.ReplicationUser()) {
				return false, fmt.Sprintf("%s has locked the account of %s", host.name, m.Name)
			}
		}
	}
	return true, ""
}
