package sim

import (
	"maps"
	"slices"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// oldData is a datadir that a rebuild has replaced.
type oldData struct {
	data     *Mysqld
	position gtid.Set
	unlogged bool // its GTIDs do not describe all its rows
}

// image returns the snapshot that CLONE takes of a server.
func (m *Mysqld) image() *Mysqld {
	return &Mysqld{w: m.w, node: m.node, uuid: m.uuid, rows: maps.Clone(m.rows), effects: maps.Clone(m.effects), executed: m.executed,
		cluster: m.cluster, older: m.older, bare: maps.Clone(m.bare), numbering: m.numbering, accounts: maps.Clone(m.accounts)}
}

// rebuild copies the donor's data next to the node's own.
func (t *task) rebuild() {
	a, o := t.a, t.order
	if a.rebuild != nil && a.rebuild.Index == o.Lease {
		t.ok()
		return
	}
	a.rebuild, a.image = &raftfsm.RebuildReport{Index: o.Lease, Phase: raftfsm.CopyRunning}, nil
	a.oldHasUnlogged = o.Unlogged
	run, r := a.run, a.rebuild
	a.w.after(a.w.jitter(500, 3000), func() {
		if a.run != run || !a.up || a.rebuild != r || r.Err != "" {
			return
		}
		d := a.w.mysqld(o.Source.Node)
		if d == nil || !d.usable() || !a.w.linked(a.id, o.Source.Node) {
			r.Err = "donor not reached"
			return
		}
		if d.noCopy != "" {
			r.Err, r.Code = "not now", d.noCopy
			return
		}
		if open, known := d.accounts[a.id]; !open {
			r.Err, r.Code = "access denied", coded.CodeDenied
			if known {
				r.Err, r.Code = "account locked", coded.CodeLocked
			}
			return
		}
		a.image = d.image()
		r.Phase = raftfsm.CopyReady
		a.report(nil)
	})
	t.ok()
}

// swap replaces the data with the copy.
func (t *task) swap() {
	a, m, o := t.a, t.a.md, t.order
	r := a.rebuild
	switch {
	case r == nil || r.Index != o.Lease || r.Err != "" || !r.Done && a.image == nil:
		t.fail(coded.CodeFailed, "there is no copy")
		return
	case r.Done:
		t.ok()
		return
	case a.role == rolePrimary && a.epoch >= o.Token.Epoch, a.armed, m.up && !m.sro:
		t.fail(coded.CodeFailed, "the primary is not rebuilt")
		return
	}
	a.swapIn(a.image.node)
	t.ok()
}

func (a *Agent) swapIn(from raftfsm.NodeID) {
	m, w := a.md, a.w
	w.tracef("  data of %s replaced by a copy of %s", a.id, from)
	if acker, ok := w.machine.State.Acker(a.id); ok && acker.ServerUUID == m.uuid {
		w.violate("S7: the data of %s are replaced while it is in the ack set", a.id)
	}
	position := m.executed.Union(m.received).Union(m.loggedS)
	old := &oldData{position: position, unlogged: a.oldHasUnlogged,
		data: &Mysqld{w: w, node: m.node, uuid: m.uuid, bare: m.bare, rows: m.rows, logged: m.logged, relay: m.relay, received: m.received}}
	m.kill()
	m.copyOf(a.image)
	if a.old != nil {
		a.retained = append(a.retained, a.old)
	}
	a.old = old
	if w.Mutant("old-data-removed") {
		a.old = nil
		w.checkDropped(old)
	}
	a.role = roleNone
	a.epoch = 0
	a.image = nil
	a.rebuild.Phase, a.rebuild.Done = "start", true
	a.report(nil)
}

// dropOld removes old data once the new data contain all of them.
func (a *Agent) dropOld() {
	whole := func(k *oldData) bool { return !k.unlogged && a.md.usable() && a.md.executed.Contains(k.position) }
	if a.old != nil && whole(a.old) {
		a.w.checkDropped(a.old)
		a.old = nil
	}
	a.retained = slices.DeleteFunc(a.retained, func(k *oldData) bool {
		if !whole(k) {
			return false
		}
		a.w.checkDropped(k)
		return true
	})
}

// checkDropped checks S7: removed data are not the last copy of any row.
func (w *World) checkDropped(k *oldData) {
	w.checkGivenUp(k.data)
	for _, r := range w.rows {
		if k.data.has(r) {
			w.checkLastCopy(k.data, r)
		}
	}
}

// discard drops the relay log, and checks that it was not the last copy of any row.
func (m *Mysqld) discard() {
	if len(m.relay) == 0 {
		m.received = gtid.Set{}
		return
	}
	var dropped []*Row
	for _, r := range m.w.rows {
		if m.has(r) {
			dropped = append(dropped, r)
		}
	}
	m.relay, m.received = nil, gtid.Set{}
	for _, r := range dropped {
		if !m.has(r) {
			m.w.checkLastCopy(m, r)
		}
	}
}

// inOldData reports whether some node has the row in retained old data other than except.
func (w *World) inOldData(r *Row, except *Mysqld) bool {
	has := func(k *oldData) bool { return k != nil && k.data != except && k.data.has(r) }
	for _, id := range w.order {
		if a := w.agents[id]; has(a.old) || slices.ContainsFunc(a.retained, has) {
			return true
		}
	}
	return false
}

// Rebuild requests the rebuild of a node, as an operator would.
func (w *World) Rebuild(id, from raftfsm.NodeID) raftfsm.Refusal {
	c := w.leader
	if c == nil {
		return raftfsm.Refusal{Code: "no coordinator"}
	}
	s := w.machine.State.Clone()
	v := c.tick(w).View(&s, w.servers())
	req, lines, no := raftfsm.PlanRebuild(&s, &v, raftfsm.RebuildRequest{Recipient: id, From: from})
	for _, line := range lines {
		w.tracef("  plan: %s", line.Text)
	}
	if no.Code != "" {
		w.tracef("  refused: %s %s", no.Code, no.Text)
		return no
	}
	w.append(raftfsm.Command{Kind: raftfsm.CmdRebuildRequest, On: s.Version, RebuildRequest: &req})
	w.kick(c)
	return no
}

// Cancel cancels the rebuild of a node, as an operator would.
func (w *World) Cancel(id raftfsm.NodeID) {
	if w.leader != nil {
		w.append(raftfsm.Command{Kind: raftfsm.CmdCancel, On: w.machine.State.Version, Node: id, Why: "an operator"})
		w.kick(w.leader)
	}
}
