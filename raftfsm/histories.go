// This file records where the cluster's data left one history for another.

package raftfsm

import (
	"crypto/sha256"
	"fmt"

	"ha/internal/history"
	"ha/mysqlctl/gtid"
)

// LevelBackups is the first level at which the state records histories and holds cluster-wide settings.
const LevelBackups = 4

// Line returns the history of the cluster's data, with its ancestors.
func (s *State) Line() history.Line {
	if len(s.Histories) > 0 {
		return s.Histories
	}
	// Earlier levels record that there was a fork, but not where.
	line := history.Line{history.First(s.Cluster)}
	switch {
	case s.Break != nil && s.Break.Reset != "":
		return line.Forked(historySuffix(s.LossAt, s.Break.Reset), history.Reset, max(s.LossAt, s.UnloggedAt), gtid.Set{})
	case s.LossAt != 0:
		return line.Forked(historySuffix(s.LossAt, ""), history.Failover, s.LossAt, gtid.Set{})
	}
	return line
}

func historySuffix(at int64, unique string) string {
	return fmt.Sprintf("%.3x", sha256.Sum256(fmt.Append(nil, at, unique)))
}

// fork begins a new history with the given transactions of the current one.
func (s mutation) fork(cause history.Cause, at int64, shared gtid.Set) {
	if line := s.Line(); s.At(LevelBackups) {
		s.Histories = line.Forked(historySuffix(at, line.Current().ID), cause, at, shared)
	}
}

// forkAtPromotion begins a new history if the promotion c may abandon transactions that were archived or backed up.
func (s mutation) forkAtPromotion(c Command) {
	switch {
	case s.Outdated(c.Primary): // its GTIDs do not say which rows it shares with the former primary
		s.fork(history.Failover, c.At, gtid.Set{})
	case c.Lossy, s.K == 0 && !c.Floor.Contains(s.Checkpoint(s.Primary)):
		s.fork(history.Failover, c.At, c.Floor)
	}
}

// recordRollback begins a new history if an archive has more of the current one than the primary. The state cannot
// know that by itself when it has gone back together with the data. It returns true if it added a command.
func (d *decider) recordRollback() bool {
	for i := range d.v.Nodes {
		r := d.v.Nodes[i].Report
		if r != nil && r.Backups != nil && d.s.Phase == PhaseSettled && d.s.At(LevelBackups) && r.Backups.Diverged == d.s.Line().Current().ID {
			d.commit(Command{Kind: CmdRollback})
			return true
		}
	}
	return false
}
