package sim

import (
	"fmt"
	"maps"
	"slices"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// This file models imports and GTID resets on the primary, after which equal GTID sets no longer mean equal
// data.
//
// The guarantee starts when the break is recorded, or when a switchover is requested after it. An earlier
// failover may lose the change, and the new primary's data are then the reference.

const (
	watchInterval = 1000 // milliseconds between the agent's checks of its server's GTID history
	loadPause     = 2000 // milliseconds of inactivity after which a load has ended; the real agent waits longer
)

// bypass is one import or reset.
type bypass struct {
	id       string
	code     string
	node     raftfsm.NodeID
	run      int      // of that mysqld
	set      gtid.Set // added to gtid_purged
	rows     []*Txn   // written so far; a reset has one row that represents its GTID numbering
	until    int64    // when the load ends
	promised bool
}

// loading reports whether the load's session is still writing.
func (w *World) loading(b *bypass) bool {
	m := w.mysqld(b.node)
	return w.now < b.until && m.run == b.run && !m.sro
}

// watcher models the agent's detection of imports and resets.
type watcher struct {
	unseen     []*bypass
	found      *raftfsm.Break // on disk, until the state has it
	lastLoader int64
	loading    bool
	purged     gtid.Set
	checked    uint64
	// The server as last seen running by this run of the agent.
	uuid     string
	executed gtid.Set
}

// beginBypass returns nil unless the server is the primary, accepts writes, and is watched.
func (m *Mysqld) beginBypass(code string) *bypass {
	w, a := m.w, m.w.agents[m.node]
	s := &w.machine.State
	if a.watcher == nil || !m.agentWorks() || !s.At(raftfsm.LevelCurrent) || s.Primary != m.node ||
		!m.usable() || m.sro || len(m.waiters) > 0 {
		return nil
	}
	w.bypassed++
	b := &bypass{id: fmt.Sprint(w.bypassed), code: code, node: m.node, run: m.run}
	w.bypasses = append(w.bypasses, b)
	a.watcher.unseen = append(a.watcher.unseen, b)
	m.misfiled = true
	m.loadRow(b)
	return b
}

func (m *Mysqld) loadRow(b *bypass) {
	t := &Txn{Body: fmt.Sprintf("%s %s.%d", b.code, b.id, len(b.rows))}
	b.rows = append(b.rows, t)
	m.bare[t] = true
}

// importDump sets gtid_purged, and then writes rows without the binary log for d milliseconds.
func (m *Mysqld) importDump(d int64) {
	b := m.beginBypass(coded.CodeUnlogged)
	if b == nil {
		return
	}
	b.until = m.w.now + d
	b.set = gtid.MustParse(fmt.Sprintf("99999999-0000-0000-0000-%012x:1-100", m.w.bypassed))
	m.executed, m.purged = m.executed.Union(b.set), m.purged.Union(b.set)
	for at := int64(300); at < d; at += 300 {
		m.w.schedule(m.proc, at, func() {
			if m.w.loading(b) {
				m.loadRow(b)
			}
		})
	}
}

// resetGTIDs is RESET BINARY LOGS AND GTIDS: the rows stay, and their numbers are issued again.
func (m *Mysqld) resetGTIDs() {
	b := m.beginBypass(coded.CodeGTIDReset)
	if b == nil {
		return
	}
	for _, t := range m.rows {
		m.bare[t] = true
	}
	for _, d := range slices.Clone(m.dumps) {
		m.killDump(d.uuid)
	}
	m.numbering = m.w.bypassed
	m.rows, m.logged, m.effects, m.acked = map[string]*Txn{}, map[string]*Txn{}, map[string]*Txn{}, map[string]int{}
	m.binlog = nil
	m.lastFile = 0
	m.free = 1
	m.executed = gtid.Set{}
	m.purged = gtid.Set{}
	m.loggedS = gtid.Set{}
	m.examined = gtid.Set{}
	m.noOps = gtid.Set{}
}

// offlinePosition returns the position that is read from the files of a server that is down.
func (m *Mysqld) offlinePosition() gtid.Set {
	if m.misfiled {
		return m.atStart.Union(m.loggedS)
	}
	return m.executed.Union(m.loggedS)
}

// watch checks the server's GTID history periodically, and again for a switchover.
func (a *Agent) watch(run int, next int64) {
	if !a.up || a.run != run {
		return
	}
	s, x := &a.w.machine.State, a.watcher
	r := s.Request
	asked := r != nil && r.Kind == raftfsm.RequestSwitchover && r.Index != x.checked && s.Primary == a.id
	if a.md.usable() && (asked || a.w.now >= next) {
		next = a.w.now + watchInterval
		news := a.noticeBreaks() || asked
		a.followBreak()
		if asked {
			x.checked = r.Index
		}
		if news {
			a.report(nil)
		}
	}
	a.w.after(a.w.jitter(50, 250), func() { a.watch(run, next) })
}

// noticeBreaks detects new imports and resets. It is also called when mysqld exits: a process that dies
// before the next check is a documented limitation.
func (a *Agent) noticeBreaks() bool {
	x, m := a.watcher, a.md
	x.purged = m.purged
	x.uuid = m.uuid
	x.executed = m.executed
	unseen := x.unseen
	x.unseen = nil
	for _, b := range unseen {
		code := b.code
		if x.found != nil && x.found.Code == coded.CodeGTIDReset {
			code = coded.CodeGTIDReset
		}
		x.found = &raftfsm.Break{ID: b.id, Code: code, Text: fmt.Sprintf("break %s on %s", b.id, a.id)}
		x.loading, x.lastLoader = true, a.w.now
	}
	return len(unseen) > 0
}

// followBreak waits for the end of the load. A server that was replaced before its break was
// recorded has unverified data.
func (a *Agent) followBreak() {
	w, x, s := a.w, a.watcher, &a.w.machine.State
	if x.found == nil {
		return
	}
	recorded := s.Break != nil && s.Break.ID == x.found.ID
	switch {
	case s.Primary != a.id:
		a.md.unverified = a.md.unverified || !recorded
		x.found, x.loading = nil, false
	case recorded && !x.loading:
		x.found = nil
	case slices.ContainsFunc(w.bypasses, func(b *bypass) bool { return b.node == a.id && w.loading(b) }):
		x.loading, x.lastLoader = true, w.now
	case w.now-x.lastLoader >= loadPause:
		x.loading = false
	}
}

func (x *watcher) fill(r *raftfsm.Report) {
	purged := x.purged
	r.Integrity = &raftfsm.Integrity{Break: x.found, Purged: &purged, Checked: x.checked}
	if x.loading {
		r.Integrity.Loading = "a session has sql_log_bin=0"
	}
	if r.Mysqld == raftfsm.MysqldRunning {
		x.uuid, x.executed = r.ServerUUID, r.Executed
	} else if x.found != nil {
		r.ServerUUID, r.Executed = x.uuid, x.executed
	}
}

// --- checkers.

// missedBypass returns the first guaranteed import or reset whose rows a server lacks.
func (w *World) missedBypass(m *Mysqld) *bypass {
	for _, b := range w.bypasses {
		if b.promised && m.lacksRowsOf(b) {
			return b
		}
	}
	return nil
}

func (m *Mysqld) lacksRowsOf(b *bypass) bool {
	return slices.ContainsFunc(b.rows, func(t *Txn) bool { return !m.bare[t] })
}

// checkComplete checks S5 for rows that bypassed the binary log.
func (w *World) checkComplete(id raftfsm.NodeID, does string) {
	if m := w.mysqld(id); m.witness == nil {
		if b := w.missedBypass(m); b != nil {
			w.violate("S5: %s %s with data from before break %s (%s)", id, does, b.id, b.code)
		}
	}
}

// checkBypasses checks a committed command against the imports and resets.
func (w *World) checkBypasses(before *raftfsm.State, c raftfsm.Command) {
	s := &w.machine.State
	switch c.Kind {
	case raftfsm.CmdBreak: // this includes the server's earlier breaks, which it replaced in the report
		last := slices.IndexFunc(w.bypasses, func(b *bypass) bool { return b.id == c.Break.ID })
		for _, b := range w.bypasses[:last+1] {
			b.promised = true
		}
	case raftfsm.CmdRequest:
		w.askedAfter = len(w.bypasses)
	case raftfsm.CmdRevoke:
		if r := s.Request; r != nil && r.Kind == raftfsm.RequestSwitchover && raftfsm.DecodeCause(c.Cause, c.Why) == raftfsm.CauseSwitchover {
			for _, b := range w.bypasses[:min(w.askedAfter, len(w.bypasses))] {
				b.promised = true
			}
		}
	case raftfsm.CmdAcks:
		for _, a := range s.Ackers {
			if _, was := before.Acker(a.Node); !was && w.mysqld(a.Node).uuid == a.ServerUUID {
				w.checkComplete(a.Node, "enters the ack set")
			}
		}
	case raftfsm.CmdRebuild:
		w.checkDonor(c.Rebuild)
	case raftfsm.CmdPromote:
		if !c.Lossy {
			w.checkComplete(s.Primary, "is promoted")
		}
		w.adopt(w.mysqld(s.Primary))
	}
}

// checkDonor checks that incomplete data are never copied, and that an import causes no rebuild before it has
// ended.
func (w *World) checkDonor(r *raftfsm.Rebuild) {
	if donor, _ := w.machine.State.Member(r.Donor); w.mysqld(r.Donor).uuid == donor.ServerUUID {
		w.checkComplete(r.Donor, "donates")
	}
	for _, b := range w.bypasses {
		caused := r.Why == raftfsm.WhyPurged && w.mysqld(r.Recipient).position().Union(b.set).Contains(w.mysqld(b.node).purged)
		if w.loading(b) && (b.promised || caused) {
			w.violate("S5: %s is rebuilt in the middle of the load of break %s", r.Recipient, b.id)
		}
	}
}

// adopt makes a new primary's data the reference. Rows written under another GTID numbering are not covered
// by the guarantees.
func (w *World) adopt(p *Mysqld) {
	w.bypasses = slices.DeleteFunc(w.bypasses, func(b *bypass) bool {
		if p.lacksRowsOf(b) && b.promised && b.code != coded.CodeGTIDReset {
			w.givenUp = append(w.givenUp, b.rows...)
		}
		return p.lacksRowsOf(b)
	})
	for _, r := range w.rows {
		if r.OK && r.t.numbering != p.numbering && !p.holds(r) {
			r.OK, r.Gone = false, true
		}
	}
}

// checkGivenUp checks S7 for imported rows whose loss an operator accepted.
func (w *World) checkGivenUp(old *Mysqld) {
	for _, t := range w.givenUp {
		if old.bare[t] && !slices.ContainsFunc(w.order, func(id raftfsm.NodeID) bool { return w.agents[id].hasBare(t, old) }) {
			w.violate("S7: the data of %s were the last copy of %s", old.node, t.Body)
		}
	}
}

func (a *Agent) hasBare(t *Txn, except *Mysqld) bool {
	has := func(k *oldData) bool { return k != nil && k.data != except && k.data.bare[t] }
	return a.md != nil && a.md.bare[t] || has(a.old) || slices.ContainsFunc(a.retained, has)
}

// differsSilently returns a member whose rows without a GTID differ from the primary's.
func (w *World) differsSilently() raftfsm.NodeID {
	s := &w.machine.State
	for _, m := range s.DataMembers() {
		if w.differs(m.ID) && !w.hasGap(m.ID) {
			return m.ID
		}
	}
	return ""
}

// differs reports whether a member and the primary differ in rows that have no GTID.
func (w *World) differs(id raftfsm.NodeID) bool {
	return !maps.Equal(w.mysqld(id).bare, w.mysqld(w.machine.State.Primary).bare)
}

// hasGap reports whether the state records that a member differs from the primary.
func (w *World) hasGap(id raftfsm.NodeID) bool {
	return slices.ContainsFunc(w.machine.State.Gaps, func(g raftfsm.Gap) bool { return g.Node == id })
}

// compareWithReplicas makes the primary report those of the recorded gaps that a comparison confirms.
func (a *Agent) compareWithReplicas(r *raftfsm.Report) {
	if s := &a.w.machine.State; s.Primary == a.id && len(s.Gaps) > 0 {
		if r.Integrity == nil {
			r.Integrity = &raftfsm.Integrity{}
		}
		i := r.Integrity
		i.Epoch = s.Epoch
		i.Gaps = slices.DeleteFunc(slices.Clone(s.Gaps), func(g raftfsm.Gap) bool { return !a.w.differs(g.Node) })
	}
}

// needsOperator returns a member whose data the cluster replaces only on request.
func (w *World) needsOperator() raftfsm.NodeID {
	s := &w.machine.State
	for _, m := range s.DataMembers() {
		if m.ID != s.Primary && (w.mysqld(m.ID).unverified || w.hasGap(m.ID) || s.Outdated(m.ID) && s.Break.Lost) {
			return m.ID
		}
	}
	return ""
}

// bypass schedules an import, a reset or both, often with an event that makes the cluster act meanwhile.
func (g *generator) bypass() {
	g.t += 3000 // by then a cluster of the first release has been upgraded
	switch g.rng.IntN(4) {
	case 0:
		g.at(g.t, "reset P")
	case 1:
		g.at(g.t, "reset P")
		g.at(g.t+g.span(1, 1500), "import P %d", g.span(0, 4000))
	default:
		g.at(g.t, "import P %d", g.span(0, 6000))
	}
	do := g.of("kill mysqld P", "kill host P", "kill agent P", "switchover "+g.replica(), "failover any", "drop "+g.replica(),
		"rebuild "+g.replica(), "reinit "+g.replica(), "lead "+string(g.node()))
	t := g.t + g.span(0, 6000)
	switch g.rng.IntN(4) {
	case 0:
		g.at(g.t+g.span(0, 300), "%s", do)
	case 1:
		g.on(g.t, g.of("commit:break", "commit:rebuild", "commit:rebuild_end"), 1, g.span(0, 1500), "%s", do)
	case 2:
		g.at(t, "%s", do)
	}
	if g.chance(20) {
		g.at(t, "kill host P")
		g.at(t+g.span(2000, 3000), "failover any allow")
		t += 9000
	}
	g.t = t + g.span(500, 6000)
	g.startAll(g.t)
}
