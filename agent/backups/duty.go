// This file is the coordinator's part: it gives the cluster's backups to a fit member, and remembers that there are any.

package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	dutyEvery = 2 * time.Second
	// moveAfter is how long the worker may be unfit, as during a restart, before another member takes over.
	moveAfter = 10 * time.Second
	// maxLag is the replication lag beyond which a member would hold the recovery point back too far.
	maxLag = time.Minute
)

func (svc *Service) assignDuty(ctx context.Context) {
	var a assigner
	for wait.Idle(ctx, dutyEvery) == nil {
		s, v, leading := svc.view()
		if !leading || !s.At(raftfsm.LevelBackups) {
			a = assigner{}
			continue
		}
		if err := svc.writeDuty(ctx, &s, a.next(&s, &v, time.Now())); err != nil {
			svc.Log.Debug("cannot record who takes the backups", "err", err)
		}
	}
}

// writeDuty replaces the record in s, unless it has changed meanwhile.
func (svc *Service) writeDuty(ctx context.Context, s *raftfsm.State, next api.BackupDuty) error {
	old := s.SharedRecord(api.BackupDutyRecord).Text
	text, err := json.Marshal(next)
	if next == (api.BackupDuty{}) {
		text = nil
	}
	if err != nil || string(text) == old {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.CoordinatorTimeout)
	defer cancel()
	err = svc.Cluster.WriteSharedRecord(ctx, api.BackupDutyRecord, func(now string) (string, error) {
		if now != old {
			return now, nil
		}
		return string(text), nil
	})
	if err == nil && next.Worker != "" && !next.Since.Equal(api.BackupDutyOf(s).Since) {
		svc.Cluster.Record("backups and binary logs are now stored in " + next.Store + " by " + s.Name(next.Worker))
	}
	return err
}

// assigner decides the duty from the coordinator's view.
type assigner struct {
	unfitSince time.Time // of the worker; zero while it is fit
}

func (a *assigner) next(s *raftfsm.State, v *raftfsm.View, now time.Time) api.BackupDuty {
	d, place := api.BackupDutyOf(s), placeOf(s)
	if place == "" {
		return api.BackupDuty{
			Scheduled: hostFor(s, v, d.Scheduled, func(r *raftfsm.BackupReport) []string { return r.Schedules }),
			Archived:  hostFor(s, v, d.Archived, func(r *raftfsm.BackupReport) []string { return r.Archives }),
		}
	}
	if _, member := s.Member(d.Worker); d.Store != place || d.Worker != "" && !member {
		d = api.BackupDuty{Store: place, Since: now.UTC()}
	}
	fit := fitMembers(s, v)
	if slices.Contains(fit, d.Worker) && (hasKey(v, d.Worker) || !hasKey(v, fit[0])) {
		a.unfitSince = time.Time{}
		return d
	}
	a.unfitSince = cmp.Or(a.unfitSince, now)
	if len(fit) > 0 && (d.Worker == "" || now.Sub(a.unfitSince) >= moveAfter) {
		d.Worker, d.Since, a.unfitSince = fit[0], now.UTC(), time.Time{}
	}
	return d
}

// backupsOf returns a live member's part in the backups, or nil.
func backupsOf(s *raftfsm.State, v *raftfsm.View, id raftfsm.NodeID) *raftfsm.BackupReport {
	if n := v.Node(id); n.Report != nil && n.Age <= s.Policy.DeadAfter {
		return n.Report.Backups
	}
	return nil
}

func hasKey(v *raftfsm.View, id raftfsm.NodeID) bool { return v.Node(id).Report.Backups.HasKey }

// hostFor returns a member whose ha.toml gives it some work, or else the last that was known.
func hostFor(s *raftfsm.State, v *raftfsm.View, last *api.BackupHost, work func(*raftfsm.BackupReport) []string) *api.BackupHost {
	for _, m := range s.Members {
		if r := backupsOf(s, v, m.ID); r != nil && !r.Shared && len(work(r)) > 0 {
			return &api.BackupHost{Node: m.Name, Place: work(r)[0]}
		}
	}
	return last
}

// fitMembers returns the members that can do the work, best first: one that can test encrypted backups, and then a
// replica, because the restore test loads its host.
func fitMembers(s *raftfsm.State, v *raftfsm.View) (fit []raftfsm.NodeID) {
	led := s.WithReceiverAsPrimary()
	for _, m := range s.DataMembers() {
		if b := backupsOf(s, v, m.ID); b == nil || !b.Able || m.Leaving || m.Maintained() || m.Follower || s.Rebuilding(m.ID) {
			continue
		}
		r := v.Node(m.ID).Report.Replica
		current := m.ID == led.Primary || r != nil && r.IORunning && r.SQLRunning && r.Lag <= maxLag
		if current && raftfsm.Fitness(&led, v, m.ID, raftfsm.UseArchive).Code == "" {
			fit = append(fit, m.ID)
		}
	}
	rank := func(id raftfsm.NodeID) (n int) {
		if !hasKey(v, id) {
			n += 2
		}
		if id == s.Primary {
			n++
		}
		return n
	}
	slices.SortStableFunc(fit, func(a, b raftfsm.NodeID) int { return cmp.Compare(rank(a), rank(b)) })
	return fit
}
