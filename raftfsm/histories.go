// This file records where the cluster's data left one history for another.

package raftfsm

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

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
	if s.At(LevelBackups) {
		s.PromotedAt = c.At
	}
	switch {
	case s.Outdated(c.Primary): // its GTIDs do not say which rows it shares with the former primary
		s.fork(history.Failover, c.At, gtid.Set{})
	case c.Lossy, s.K == 0 && !c.Floor.Contains(s.Checkpoint(s.Primary)):
		s.fork(history.Failover, c.At, c.Floor)
	}
}

// Mark says how far a cluster had come. It is kept in the backup store, because the state cannot notice by itself that
// it has gone back to a snapshot together with the data.
type Mark struct {
	History    string   `json:"history"`
	PromotedAt int64    `json:"promoted_at"`
	Executed   gtid.Set `json:"gtid_executed"` // transactions that the cluster could no longer lose
}

// Mark returns how far the cluster has come.
func (s *State) Mark() Mark {
	m := Mark{s.Line().Current().ID, s.PromotedAt, s.Floor}
	if s.Phase == PhaseSettled {
		m.Executed = m.Executed.Union(s.Checkpoint(s.Primary))
	}
	return m
}

// Continues reports whether this state can have come from the one with the mark m, or has recorded that it has not.
func (s *State) Continues(m Mark) bool {
	switch now := s.Mark(); {
	case m.History == "" || !s.At(LevelBackups) || s.External != nil:
		return true
	case m.History != now.History:
		return slices.ContainsFunc(s.Line(), func(h history.History) bool { return h.ID == m.History || h.Forgot == m.History })
	case m.PromotedAt != now.PromotedAt: // the GTIDs after the floor may have been used again
		return history.Within(m.Executed, s.Floor)
	default:
		return history.Within(m.Executed, now.Executed)
	}
}

func (s mutation) rollBack(c Command) {
	s.fork(history.Rollback, c.At, gtid.Set{})
	if n := len(s.Histories) - 1; n >= 0 && c.Why != s.Histories[n].Parent {
		s.Histories[n].Forgot = c.Why
	}
}

// recordRollback begins a new history if a store or an archive is ahead of the cluster. It returns true if it added a command.
func (d *decider) recordRollback() bool {
	for i := range d.v.Nodes {
		r := d.v.Nodes[i].Report
		if r == nil || r.Backups == nil || d.s.Phase != PhaseSettled || !d.s.At(LevelBackups) {
			continue
		}
		if r.Backups.Diverged != d.s.Line().Current().ID {
			continue
		}
		if m := r.Backups.Stored; m == nil || !d.s.Continues(*m) {
			d.commit(Command{Kind: CmdRollback, Why: cmp.Or(m, new(Mark)).History})
			return true
		}
	}
	return false
}
