// This file compares the primary's table names with those of its replicas, and their rows after a dump was loaded.

package integrity

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"ha/internal/wait"
	"ha/raftfsm"
)

// Writes made with sql_log_bin=0 leave no trace in the GTID sets. The primary detects them by comparing table
// names with its replicas, and by comparing rows after a mysqldump file was loaded.

const (
	tablesEvery = 2 * time.Minute
	// dumpsEvery is how often the primary checks whether a mysqldump file was loaded.
	dumpsEvery = 10 * time.Second
	// recheckEvery is the interval between comparisons while tables differ. It is short, so that a repair is noticed soon.
	recheckEvery = 5 * time.Second
)

// ErrBehind is returned by Config.CompareTables for a member that has not caught up in time.
var ErrBehind = errors.New("the member has not caught up with the primary")

type tableDiff struct{ lacks, extra string }

// suspect is a member whose rows differ from this primary's, or may differ because a mysqldump file was loaded.
type suspect struct {
	raftfsm.Gap
	// Replacing is the member's server_uuid when its rebuild began, or "" if no rebuild has begun. Once the member has
	// another UUID, the rebuild has succeeded. (Truncating the binary log also changes the UUID, but repairs no rows.)
	Replacing string `json:"replacing,omitempty"`
	// Compared is the member's server_uuid when it was found to differ, or when this primary learned of that.
	Compared string `json:"compared,omitempty"`
}

// hasOtherData reports whether the member's data may have been replaced without a rebuild, as by emptying its directory.
func (x suspect) hasOtherData(s *raftfsm.State) bool {
	m, _ := s.Member(x.Node)
	return x.Compared != "" && x.Compared != m.ServerUUID
}

// endPrecaution makes a gap that only awaited a comparison count as a difference.
func (x *suspect) endPrecaution() {
	if x.Kind == raftfsm.GapSuspected {
		x.Kind, x.Load = raftfsm.GapCompared, 0
	}
	if x.Kind == raftfsm.GapAhead {
		x.Load = 0
	}
}

// confirm records the difference that a comparison with the primary has found.
func (x *suspect) confirm(s *raftfsm.State, primary raftfsm.NodeID, difference string) {
	x.Text = s.Name(x.Node) + " differs from " + s.Name(primary) + "; first difference: " + difference
	m, _ := s.Member(x.Node)
	x.Compared = m.ServerUUID
	x.endPrecaution()
}

// compareTablesLoop compares the primary's table names with the replicas', periodically and before each switchover.
func (w *Watcher) compareTablesLoop(ctx context.Context) {
	timer := time.NewTimer(tablesEvery)
	defer timer.Stop()
	dumps := time.NewTicker(dumpsEvery)
	defer dumps.Stop()
	var checked uint64
	for ctx.Err() == nil {
		s, changed := w.cfg.State()
		w.dropStaleFindings(&s)
		if w.adoptGaps(&s) {
			timer.Reset(recheckEvery)
		}
		if r := s.Request; r != nil && r.Kind == raftfsm.RequestSwitchover && r.Index != checked && s.Primary == w.cfg.Self {
			if w.checkTarget(ctx, &s) {
				checked = r.Index
			}
			if len(w.Differences()) > 0 {
				timer.Reset(recheckEvery)
			}
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-dumps.C:
			if s.Primary == w.cfg.Self && s.Phase == raftfsm.PhaseSettled {
				w.suspectAfterDump(ctx, &s)
			}
		case <-timer.C:
			pause := tablesEvery
			if !w.compareAll(ctx, &s) || len(w.Differences()) > 0 {
				pause = recheckEvery
			}
			timer.Reset(wait.About(pause))
		}
	}
}

// compareAll compares every member's table names with the primary's. It returns false if a switchover interrupts it.
func (w *Watcher) compareAll(ctx context.Context, s *raftfsm.State) bool {
	if s.Primary != w.cfg.Self || s.Phase != raftfsm.PhaseSettled {
		return true
	}
	w.suspectAfterDump(ctx, s) // equal names must not clear a member that has missed a dump in the meantime
	for _, m := range s.DataMembers() {
		if now, _ := w.cfg.State(); now.Request != nil {
			return false
		}
		_, rebuilding := s.Rebuild(m.ID)
		exempt := m.Follower && !s.HasGap(m.ID) // a follower may lack tables on purpose, but only a comparison ends a gap
		if m.ID != w.cfg.Self && !exempt && !rebuilding {
			_ = w.compareTables(ctx, m) // on error, earlier findings remain
		}
	}
	return true
}

// checkTarget compares this primary with the target of a switchover. It returns false if the target is still
// catching up. Other errors do not block the switchover, because it may be needed to replace an unhealthy primary.
func (w *Watcher) checkTarget(ctx context.Context, s *raftfsm.State) bool {
	w.poll(ctx, true)
	w.suspectAfterDump(ctx, s)
	target, _ := s.Member(s.Request.Target)
	switch err := w.compareTables(ctx, target); {
	case errors.Is(err, ErrBehind):
		return false
	case err != nil:
		w.cfg.Log.Warn("cannot compare tables before the switchover", "target", target.Name, "err", err)
	}
	w.mu.Lock()
	w.checked = s.Request.Index
	w.mu.Unlock()
	w.cfg.Notify()
	return true
}

func (w *Watcher) compareTables(ctx context.Context, m raftfsm.Member) error {
	lacks, extra, err := w.cfg.CompareTables(ctx, m)
	if err != nil {
		w.cfg.Log.Debug("cannot compare table names", "member", m.Name, "err", err)
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tables[m.ID] = tableDiff{lacks, extra}
	return nil
}

// dropStaleFindings forgets the data differences of members that were removed or rebuilt. If this node is no longer
// the primary, it forgets the differences of all members.
func (w *Watcher) dropStaleFindings(s *raftfsm.State) {
	if s.Cluster == "" {
		return
	}
	w.mu.Lock()
	maps.DeleteFunc(w.tables, func(id raftfsm.NodeID, _ tableDiff) bool {
		_, member := s.Member(id)
		return !member || s.Primary != w.cfg.Self
	})
	w.mu.Unlock()
	w.dropSuspects(func(x suspect) bool {
		m, member := s.Member(x.Node)
		return !member || x.Replacing != "" && x.Replacing != m.ServerUUID || s.Primary != w.cfg.Self
	})
	for _, x := range w.findings().Suspects {
		if _, rebuilding := s.Rebuild(x.Node); rebuilding && x.Replacing == "" {
			m, _ := s.Member(x.Node)
			w.changeSuspect(x, func(x *suspect) {
				x.Replacing = m.ServerUUID
				x.endPrecaution() // its rows will never be compared
			})
		}
	}
}

// adoptGaps copies into the Watcher the data differences that are recorded in the replicated state, such as those
// that an earlier primary found. It copies each difference once per epoch, and reports whether it copied any.
func (w *Watcher) adoptGaps(s *raftfsm.State) (taken bool) {
	if s.Primary != w.cfg.Self {
		return false
	}
	w.update(func(l *ledger) {
		if w.epoch != s.Epoch {
			w.epoch, w.adopted = s.Epoch, nil
		}
		for _, g := range s.Gaps {
			if slices.Contains(w.adopted, g.Node) {
				continue
			}
			w.adopted, taken = append(w.adopted, g.Node), true
			if _, compared := w.tables[g.Node]; !g.AffectsRows() && !compared {
				w.tables[g.Node] = tableDiff{lacks: g.Text}
			}
			if g.AffectsRows() && !slices.ContainsFunc(l.Suspects, func(x suspect) bool { return x.Node == g.Node }) {
				m, _ := s.Member(g.Node)
				l.Suspects = append(slices.Clip(l.Suspects), suspect{Gap: g, Compared: m.ServerUUID})
			}
		}
	})
	return taken
}

func (w *Watcher) changeSuspect(x suspect, change func(*suspect)) {
	w.update(func(l *ledger) {
		if i := slices.Index(l.Suspects, x); i >= 0 {
			l.Suspects = slices.Clone(l.Suspects)
			change(&l.Suspects[i])
		}
	})
}

func (w *Watcher) dropSuspects(drop func(suspect) bool) {
	if slices.ContainsFunc(w.findings().Suspects, drop) {
		w.update(func(l *ledger) { l.Suspects = slices.DeleteFunc(slices.Clone(l.Suspects), drop) })
	}
}

// countDumps reports whether a mysqldump file was loaded since the previous call.
func (w *Watcher) countDumps(ctx context.Context) (more bool) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	n, err := w.cfg.Server.DumpLoads(ctx)
	if err != nil {
		w.cfg.Log.Debug("cannot check whether a mysqldump file was loaded", "err", err)
		return false
	}
	w.update(func(l *ledger) { more, l.DumpLoads = l.DumpLoads != nil && n > *l.DumpLoads, &n })
	return more
}

// suspectAfterDump marks the other members as possibly different if a mysqldump file was loaded on this primary.
// Such a load can replace existing tables without changing gtid_purged.
func (w *Watcher) suspectAfterDump(ctx context.Context, s *raftfsm.State) {
	if !w.countDumps(ctx) || w.findings().Break != nil {
		return
	}
	w.suspectAll(s, "a dump was loaded on "+s.Name(w.cfg.Self))
}

// suspectAll records that each other member may lack rows of this primary.
func (w *Watcher) suspectAll(s *raftfsm.State, why string) {
	all := w.newSuspects(s, raftfsm.GapDump, why)
	w.update(func(l *ledger) { l.Suspects = all })
}

// compareAfterCrash arranges a comparison if this server has crashed as the primary and may have lost a change.
// It waits until its role is certain, because suspects would make a failover avoid the replicas.
func (w *Watcher) compareAfterCrash(s *raftfsm.State, r *raftfsm.Report) {
	leads := s.Primary == w.cfg.Self && !r.ReadOnly
	follows := s.Primary != w.cfg.Self && r.Replica != nil
	if s.Phase != raftfsm.PhaseSettled || !leads && !follows {
		return
	}
	lost := w.cfg.Server.CrashDoubt()
	if lost == "" {
		return
	}
	var err error
	if leads {
		err = w.suspectAfterCrash(s, lost)
	} else {
		err = w.cfg.Distrust("it has crashed as the primary and may have lost " + lost)
	}
	if err == nil {
		err = w.cfg.Server.ForgetCrashDoubt()
	}
	if err != nil {
		w.cfg.Log.Debug("cannot record that the data are to be compared after a crash", "err", err)
	}
}

// suspectAfterCrash has the replicas compared with this primary.
func (w *Watcher) suspectAfterCrash(s *raftfsm.State, lost string) error {
	w.addSuspects(s, w.newSuspects(s, raftfsm.GapAhead, s.Name(w.cfg.Self)+" has crashed and may have lost "+lost))
	return writeLedger(w.cfg.File, w.findings())
}

// suspectReplica has a replica compared with this primary, because another member's result suggests that it differs.
func (w *Watcher) suspectReplica(s *raftfsm.State, id raftfsm.NodeID) {
	if s.Primary != w.cfg.Self || !s.At(raftfsm.LevelPrecautions) {
		return
	}
	all := w.newSuspects(s, raftfsm.GapSuspected, "another replica's rows suggest a difference from "+s.Name(w.cfg.Self))
	w.addSuspects(s, slices.DeleteFunc(all, func(x suspect) bool { return x.Node != id }))
}

// addSuspects adds those that are not in doubt yet. The others keep their reason, which is at least as grave.
func (w *Watcher) addSuspects(s *raftfsm.State, all []suspect) {
	w.adoptGaps(s)
	w.update(func(l *ledger) {
		for _, x := range all {
			if !slices.ContainsFunc(l.Suspects, func(known suspect) bool { return known.Node == x.Node }) {
				l.Suspects = append(slices.Clip(l.Suspects), x)
			}
		}
	})
	w.cfg.Notify()
}

// newSuspects returns the other members as possibly different until their rows are compared with this primary's.
func (w *Watcher) newSuspects(s *raftfsm.State, kind raftfsm.GapKind, why string) []suspect {
	var all []suspect
	now := time.Now().UnixMilli()
	for _, m := range s.DataMembers() {
		if m.ID != w.cfg.Self && !m.Follower && !s.Outdated(m.ID) {
			all = append(all, suspect{Gap: raftfsm.Gap{Node: m.ID, Kind: kind, Load: now,
				Text: why + ", and " + m.Name + " has not been compared with it yet"}})
		}
	}
	return all
}

// Comparison tracks a run of `ha verify --data`, so that the Watcher can use its result.
type Comparison struct {
	w       *Watcher
	loads   *int64 // how many mysqldump files had been loaded when the comparison began
	loading bool
}

// BeginComparison starts a Comparison. Call it before reading any data.
func (w *Watcher) BeginComparison() Comparison {
	return Comparison{w: w, loads: w.findings().DumpLoads, loading: w.Integrity().Loading != ""}
}

// loadedSince reports whether another mysqldump file has been loaded. loads is an earlier count of loaded files.
func (w *Watcher) loadedSince(loads *int64) bool {
	now := w.findings().DumpLoads
	return loads != nil && now != nil && *now != *loads
}

// Found records the result for a member: the first difference, or "" if all data were equal. An equal result is
// ignored if a mysqldump file was being loaded at any time during the comparison.
func (c Comparison) Found(s *raftfsm.State, id raftfsm.NodeID, difference string) {
	w := c.w
	suspects := w.findings().Suspects
	known := slices.IndexFunc(suspects, func(x suspect) bool { return x.Node == id })
	switch {
	case difference == "" && !c.loading && w.Integrity().Loading == "" && !w.loadedSince(c.loads):
		w.dropSuspects(func(x suspect) bool { return x.Node == id })
	case difference != "" && known >= 0:
		w.changeSuspect(suspects[known], func(x *suspect) { x.confirm(s, w.cfg.Self, difference) })
	case difference != "":
		x := suspect{Gap: raftfsm.Gap{Node: id, Kind: raftfsm.GapCompared}}
		x.confirm(s, w.cfg.Self, difference)
		w.update(func(l *ledger) { l.Suspects = append(slices.Clip(l.Suspects), x) })
	}
	w.cfg.Notify()
}

// compareRowsLoop compares this primary's rows with those of members that may differ.
func (w *Watcher) compareRowsLoop(ctx context.Context) {
	due := map[raftfsm.NodeID]time.Time{}
	for wait.Idle(ctx, recheckEvery) == nil {
		later := map[raftfsm.NodeID]time.Time{} // forgets the members that are no longer in doubt
		for _, x := range w.findings().Suspects {
			s, _ := w.cfg.State()
			_, rebuilding := s.Rebuild(x.Node)
			// The start of a rebuild turns a suspicion into this kind too, and that rebuild may have failed.
			knownToDiffer := x.Kind == raftfsm.GapCompared && x.Replacing == "" && !x.hasOtherData(&s)
			switch {
			case rebuilding, knownToDiffer:
			case time.Now().Before(due[x.Node]):
				later[x.Node] = due[x.Node]
			default:
				pause := w.compareRows(ctx, x)
				later[x.Node] = time.Now().Add(pause)
			}
		}
		due = later
	}
}

// compareRows compares one member's rows with this primary's, and returns the delay until the next comparison.
func (w *Watcher) compareRows(ctx context.Context, x suspect) time.Duration {
	limited, cancel := context.WithTimeout(ctx, pollTimeout)
	sessions, err := w.cfg.Server.UnloggedSessions(limited)
	cancel()
	if err != nil || len(sessions) > 0 {
		return recheckEvery
	}
	s, _ := w.cfg.State()
	m, _ := s.Member(x.Node)
	loads := w.findings().DumpLoads
	differs, err := w.cfg.CompareRows(ctx, m)
	if err != nil {
		w.cfg.Log.Info("cannot compare the data of a member that may differ", "member", m.Name, "err", err)
		return retryAfterError
	}
	if now, _ := w.cfg.State(); isBeingReplaced(&now, m) {
		return 0 // the result is about the old data
	}
	if differs != "" {
		w.changeSuspect(x, func(x *suspect) {
			x.confirm(&s, w.cfg.Self, differs)
			x.Replacing = "" // no earlier rebuild has repaired it
		})
		return retryAfterDifference
	}
	if !w.loadedSince(loads) {
		w.dropSuspects(func(o suspect) bool { return o == x })
	}
	return 0
}

// isBeingReplaced reports whether a rebuild of a member is running, or has ended since m was read.
func isBeingReplaced(s *raftfsm.State, m raftfsm.Member) bool {
	current, _ := s.Member(m.ID)
	_, rebuilding := s.Rebuild(m.ID)
	return rebuilding || current.ServerUUID != m.ServerUUID
}
