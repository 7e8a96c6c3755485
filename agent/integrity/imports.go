// This file detects GTID resets, changes of gtid_purged and loads with sql_log_bin=0.

package integrity

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// loadPause is how long the server must have no session with sql_log_bin=0 before a data load is considered
// finished. Several mysqldump files are often loaded one after another.
const loadPause = 10 * time.Second

var errChanged = errors.New("mysqld restarted or its binary logs changed while its GTID sets were being read")

// poll compares the server's GTID sets and binary logs with those of the previous poll. Unless exact is set, it
// skips the queries if the node's last report shows no change.
func (w *Watcher) poll(ctx context.Context, exact bool) {
	w.polling.Lock()
	defer w.polling.Unlock()
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	r := w.cfg.Report()
	if r.Mysqld != raftfsm.MysqldRunning || r.ServerUUID == "" {
		return
	}
	s, _ := w.cfg.State()
	if w.findings().ServerUUID != r.ServerUUID { // the data was replaced
		w.restartLedger(&s, r.ServerUUID)
	}
	w.compareAfterDamage(&s)
	w.compareAfterCrash(&s, &r)
	if !r.Executed.IsEmpty() { // an empty server has replicated nothing yet
		w.inheritSuspicion(&s, r.ServerUUID)
	}
	w.suspectForRefusal(&s, &r)
	w.passSuspicionOn(&s)
	err := w.advance(ctx, &s, &r, exact)
	if err != nil {
		w.cfg.Log.Debug("cannot read the server's GTID sets and binary log names", "err", err)
	}
	// An older agent does not know that its replica may have the same wrong rows, and would offer it as the donor.
	crashed := w.cfg.Server.DoubtsRecovery() && s.At(raftfsm.LevelRecomputed)
	w.mu.Lock()
	w.watching, w.crashed = err == nil, crashed
	w.mu.Unlock()
	if s.Primary == w.cfg.Self {
		w.followLoad(ctx, &s)
	} else {
		w.distrustReplica(&s, &r)
	}
}

// restartLedger forgets the findings about data that have been replaced. While the cluster has an external source, the new data
// may be older than a doubt that has already ended, so that doubt stays uncounted.
func (w *Watcher) restartLedger(s *raftfsm.State, serverUUID string) {
	w.update(func(l *ledger) {
		*l = ledger{ServerUUID: serverUUID, Damaged: l.Damaged, SourceDoubts: l.SourceDoubts}
		if s.External == nil {
			l.SourceDoubts = s.SourceDoubts()
		}
	})
}

// advance reads the server's GTID sets and binary log names, and records what changed since the previous poll.
func (w *Watcher) advance(ctx context.Context, s *raftfsm.State, r *raftfsm.Report, exact bool) error {
	if raftfsm.HasProblem(r, coded.CodeBinlogOff) { // such a server adds every replicated transaction to gtid_purged
		return errors.New("the server does not write replicated transactions to its binary log")
	}
	l := w.findings()
	last, srv := l.Position, w.cfg.Server
	now := position{Process: srv.ProcessID(), Rewrites: srv.Rewrites(), LastRewrite: srv.LastRewrite()}
	if now.Process == "" {
		return mysqlctl.ErrNotRunning
	}
	// Compare two polls only if mysqld has not restarted in between, because crash recovery and truncation change the logs.
	same := now.Process == last.Process
	fateOfLast := func() (mysqlctl.BinlogFate, error) {
		if !same {
			return mysqlctl.BinlogKept, nil
		}
		return srv.FateOf(last.Newest)
	}
	fate, err := fateOfLast()
	if err != nil {
		return err
	}
	if !exact && same && !last.rewritten(now) && fate == mysqlctl.BinlogKept && r.Executed.Equal(last.Executed) && r.Purged.Equal(last.Purged) {
		return nil
	}

	// The order of the next three reads matters, because mysqld may be purging binary logs meanwhile. A purge first
	// updates the index file, then updates gtid_purged, and then removes the files.
	now.Oldest, _, err = srv.BinlogSpan()
	if err != nil {
		return err
	}
	now.Executed, now.Purged, err = srv.History(ctx)
	if err != nil {
		return err
	}
	oldest, newest, err := srv.BinlogSpan()
	if err != nil {
		return err
	}
	now.Newest = newest
	if again, err := fateOfLast(); err != nil || again != fate || srv.ProcessID() != now.Process || srv.Rewrites() != now.Rewrites {
		return errors.Join(errChanged, err)
	}

	if l.DumpLoads == nil {
		w.countDumps(ctx)
	} else if !same {
		w.update(func(l *ledger) { l.DumpLoads = new(int64) })
	}
	var found *raftfsm.Break
	if same && !last.rewritten(now) {
		found = findBreak(last, now, fate, oldest != last.Oldest, r)
	}
	if found != nil {
		found.ID, found.Text = rand.Text(), found.Text+" on "+s.Name(w.cfg.Self)
		if l.Break != nil && l.Break.Code == coded.CodeGTIDReset { // an import often follows a reset, and does not undo it
			found.Code, found.Text = l.Break.Code, l.Break.Text
		}
		w.cfg.Log.Warn("a change bypassed the binary log, so this server's data may differ from other servers with the same GTID set",
			"code", found.Code, "why", found.Text)
		w.beginLoad()
		defer w.cfg.Notify()
	}
	w.update(func(l *ledger) {
		l.Position = now
		if found != nil {
			l.Break = found
		}
	})
	return nil
}

// findBreak compares two polls of one mysqld process, and detects a reset of the GTIDs or a SET gtid_purged. fate
// tells what happened to the newest binary log of the earlier poll. purging is true if the oldest log has changed.
func findBreak(last, now position, fate mysqlctl.BinlogFate, purging bool, r *raftfsm.Report) *raftfsm.Break {
	// After a reset, new writes may already have refilled gtid_executed, so check the binary log files too.
	replaced := fate == mysqlctl.BinlogReplaced || fate == mysqlctl.BinlogRemoved && !now.Purged.Contains(last.Executed)
	if !last.Executed.IsEmpty() && (replaced || !now.Executed.Contains(last.Executed)) {
		return &raftfsm.Break{Code: coded.CodeGTIDReset, Text: "the binary logs and GTIDs were reset"}
	}
	added := now.Purged.Minus(last.Executed)
	if purging { // transactions may have been written and purged since the last poll
		for _, uuid := range slices.Concat(last.Executed.UUIDs(), r.Received.UUIDs(), []string{r.ServerUUID}) {
			added = added.Minus(added.Only(uuid))
		}
	}
	if added.IsEmpty() {
		return nil
	}
	return &raftfsm.Break{Code: coded.CodeUnlogged, Text: "a dump, or another SET gtid_purged, added " + brief(added) + " without a binary log"}
}

func brief(set gtid.Set) string {
	first, _, more := strings.Cut(set.String(), ",")
	if more || len(first) > 80 {
		return first[:min(len(first), 80)] + " and more"
	}
	return first
}

// skipping returns the HA- code of a setting, such as a replication filter, that makes this replica skip changes, or "".
func skipping(r *raftfsm.Report) string {
	for _, code := range raftfsm.SkippingProblems {
		if r.Replica != nil && raftfsm.HasProblem(r, code) {
			return code
		}
	}
	return ""
}

// beginLoad assumes that data are being loaded with sql_log_bin=0, until a check of the sessions shows otherwise.
// Such a load often follows a GTID reset or a SET gtid_purged.
func (w *Watcher) beginLoad() {
	w.lastLoader = time.Now()
	w.setLoading("a session may be writing with sql_log_bin=0")
}

func (w *Watcher) setLoading(why string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loading = why
}

// followLoad checks whether a data load that bypasses the binary log is still running on the primary.
func (w *Watcher) followLoad(ctx context.Context, s *raftfsm.State) {
	if w.findings().Skipped != "" && s.Phase == raftfsm.PhaseSettled { // as the primary, this node now defines the correct data
		w.update(func(l *ledger) { l.Skipped = "" })
	}
	i := w.Integrity()
	if i.Break == nil && !slices.ContainsFunc(i.Gaps, raftfsm.Gap.IsUnlogged) {
		w.setLoading("")
		return
	}
	recorded := i.Break != nil && s.Break != nil && s.Break.ID == i.Break.ID
	if recorded && i.Loading == "" {
		w.update(func(l *ledger) { l.Break = nil })
		return
	}
	switch sessions, err := w.cfg.Server.UnloggedSessions(ctx); {
	case err != nil:
		w.cfg.Log.Debug("cannot list sessions with sql_log_bin=0", "err", err)
	case len(sessions) > 0:
		w.lastLoader = time.Now()
		w.setLoading(sessions[0] + " has sql_log_bin=0")
	case time.Since(w.lastLoader) >= loadPause:
		if i.Break != nil { // the replicas will be rebuilt anyway, so this load needs no comparison
			w.countDumps(ctx)
		}
		w.setLoading("")
	}
}

// distrustReplica marks this replica's data as unverified after a GTID reset or a SET gtid_purged. It also does so
// once a setting that skipped replicated changes is removed, because the skipped rows are still missing.
func (w *Watcher) distrustReplica(s *raftfsm.State, r *raftfsm.Report) {
	w.setLoading("")
	// The setting must be seen in two polls in a row, because the agent briefly sets a filter to reload MEMORY tables.
	if code := skipping(r); code != "" && w.wasSkipping && w.findings().Skipped == "" {
		w.update(func(l *ledger) { l.Skipped = code })
	}
	w.wasSkipping = skipping(r) != ""
	l, why := w.findings(), ""
	switch {
	case l.Break != nil && (s.Break == nil || s.Break.ID != l.Break.ID):
		why = l.Break.Text
	case l.Skipped != "" && r.Replica != nil && (skipping(r) == "" || w.isReceiver(s)): // a receiver passes its gaps on
		why = "the server replicated with a setting that skips changes (" + l.Skipped + ")"
	case l.Break == nil:
		return
	}
	if why != "" {
		if err := w.requireComparison(s, why); err != nil {
			w.cfg.Log.Warn("cannot mark this node's data as unverified", "why", why, "err", err)
			return
		}
		w.cfg.Notify()
	}
	w.update(func(l *ledger) {
		l.Break = nil
		if skipping(r) == "" && why != "" {
			l.Skipped = ""
		}
	})
}
