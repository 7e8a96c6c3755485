// This file saves the last GTID sets and the findings about unlogged changes across restarts of the agent.

package integrity

import (
	"context"
	"reflect"
	"slices"
	"time"

	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// saveEvery is how often the ledger is saved if only its binary log position has changed.
const saveEvery = time.Minute

// ledger is what the Watcher saves on disk: the server's last GTID sets, and any changes that bypassed the binary log.
type ledger struct {
	ServerUUID string   `json:"server_uuid"`
	Position   position `json:"position"`
	// Break describes a GTID reset or a SET gtid_purged. It is kept until the replicated state has recorded it and
	// the data load that followed has ended.
	Break *raftfsm.Break `json:"break,omitempty"`
	// Skipped is the HA- code of a setting that may have made this replica skip replicated changes.
	Skipped string `json:"skipped,omitempty"`
	// DumpLoads counts the mysqldump files that were loaded into the server. It is nil until they are first counted.
	DumpLoads *int64 `json:"dump_loads,omitempty"`
	// Suspects are the members whose data have not been confirmed equal since a mysqldump file was loaded on this node.
	Suspects []suspect `json:"suspects,omitempty"`
	// SourceDoubts is the last raftfsm.State.SourceDoubts that these data have been suspected for, or are newer than.
	SourceDoubts int `json:"source_doubts,omitempty"`
	// Damaged is set from the time at which an earlier ledger could not be read until a comparison is arranged.
	Damaged bool `json:"damaged,omitempty"`
}

// position is a mysqld process's binary log state at one poll.
type position struct {
	Process  string              `json:"process"`
	Executed gtid.Set            `json:"executed"`
	Purged   gtid.Set            `json:"purged"`
	Oldest   string              `json:"oldest"` // the oldest binary log just before the GTID sets were read
	Newest   mysqlctl.BinlogMark `json:"newest"` // the newest binary log just after the GTID sets were read
	// Rewrites changes when this agent process cuts the binary log itself.
	Rewrites uint64 `json:"-"`
	// LastRewrite shows a restarted agent that its predecessor did so after it had saved this position.
	LastRewrite int64 `json:"last_rewrite,omitempty"`
}

// rewritten reports whether an agent has rewritten the binary log between two positions.
func (p position) rewritten(later position) bool {
	return p.Rewrites != later.Rewrites || p.LastRewrite != later.LastRewrite
}

// equivalent reports whether two positions have the same mysqld process and the same UUIDs in gtid_executed. If not,
// later must be saved at once, or a restarted agent could mistake a new UUID's purged transactions for an import.
func (p position) equivalent(later position) bool {
	return p.Process == later.Process && !p.rewritten(later) && slices.Equal(p.Executed.UUIDs(), later.Executed.UUIDs())
}

func readLedger(path string) (ledger, error) {
	l, _, err := statefile.ReadJSON[ledger](statefile.Integrity.At(path))
	if err != nil {
		l.Damaged = true
	}
	return l, err
}

// compareAfterDamage has the data compared if findings may have been lost with a damaged ledger.
func (w *Watcher) compareAfterDamage(s *raftfsm.State) {
	if !w.findings().Damaged {
		return
	}
	why := w.cfg.File + " was damaged on " + s.Name(w.cfg.Self)
	switch {
	case s.External == nil && s.Primary == "": // the role is not known yet
		return
	case s.Primary == w.cfg.Self:
		w.suspectAll(s, why)
	default:
		if err := w.requireComparison(s, why); err != nil {
			w.cfg.Log.Warn("cannot mark this node's data as unverified", "why", why, "err", err)
			return
		}
	}
	w.update(func(l *ledger) { l.Damaged = false })
	w.cfg.Notify()
}

// saveLoop writes the ledger to disk. It runs in its own goroutine, so that a stalled disk does not delay the checks.
func (w *Watcher) saveLoop(ctx context.Context) {
	saved, at := w.loaded, time.Now()
	for ctx.Err() == nil {
		select {
		case <-w.save:
		case <-ctx.Done():
		}
		l := w.findings()
		if ctx.Err() != nil || time.Since(at) < saveEvery && saved.Position.equivalent(l.Position) {
			saved.Position = l.Position
		}
		if reflect.DeepEqual(l, saved) {
			continue
		}
		if err := writeLedger(w.cfg.File, l); err != nil {
			w.cfg.Log.Debug("cannot save the integrity findings", "file", w.cfg.File, "err", err)
			continue
		}
		saved, at = l, time.Now()
	}
}

// writeLedger syncs even a ledger without findings, because a file that a power loss has emptied costs a comparison.
func writeLedger(path string, l ledger) error { return statefile.Integrity.At(path).WriteJSON(l) }
