package agent

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"time"

	"ha/api"
	"ha/backup"
	"ha/backup/s3"
	"ha/backup/scheduler"
	"ha/coded"
	"ha/config"
	"ha/internal/schedule"
	"ha/mysqlctl/logstore"
	"ha/raftfsm"
	"ha/xtra"
)

// keepBackups takes backups when they are due, for as long as the agent runs. Its end does
// not wait for a directory that hangs.
func (a *Agent) keepBackups(ctx context.Context) {
	plan, err := schedule.ParsePlan(a.cfg.Backup.Schedule)
	if err != nil {
		return // there is none
	}
	if _, err := a.awaitMembership(ctx); err != nil {
		return
	}
	store, err := StoreOf(&a.cfg.Backup)
	if err != nil {
		a.noStore.Store(&raftfsm.Problem{Code: coded.CodeBackupFailed, Text: err.Error()})
		a.log.Warn("no store for backups", "err", err)
		if a.cfg.Backup.To == "" {
			return
		}
	}
	k := scheduler.New(scheduler.Config{Plan: plan, Keep: a.cfg.Backup.KeepFor(), Verify: a.cfg.Backup.VerifyEvery(), Dir: a.cfg.Backup.To, Store: store,
		Archive: a.cfg.Archive.Dir, Cluster: a.cluster, Last: a.lastBackup, Took: a.tookBackup, Turn: a.inTurn, Take: a.takeBackup, Try: a.tryBackup, Log: a.log,
		Donor: func(ctx context.Context) error {
			_, _, err := bestDonor(ctx, a.streams, a.fsm.State())
			return err
		},
		Unlogged: func() time.Time { return time.UnixMilli(a.fsm.State().UnloggedAt) }})
	a.keeper.Store(k)
	done := make(chan struct{})
	go func() {
		defer close(done)
		a.tidyTrial()
		k.Run(ctx)
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(stopBound):
	}
}

// scheduleProblems go into this node's reports.
func (a *Agent) scheduleProblems() []raftfsm.Problem {
	var out []raftfsm.Problem
	if p := a.noStore.Load(); p != nil {
		out = append(out, *p)
	}
	if k := a.keeper.Load(); k != nil {
		out = append(out, k.Problems()...)
	}
	return out
}

// StoreOf opens the store of objects that a configuration names; nil: none.
func StoreOf(c *config.Backup) (*s3.Store, error) {
	if c.S3 == "" {
		return nil, nil //nolint:nilnil // there is none
	}
	return s3.Open(s3.Config{Place: c.S3, Endpoint: c.Endpoint, Region: c.Region, CredentialsFile: c.CredentialsFile})
}

func (a *Agent) lastBackup() time.Time {
	s := a.fsm.State()
	return readBackups(s.Page(backupsPage).Text).Taken[a.id]
}

// tookBackup tells the cluster, and has it forget the nodes that it no longer has.
func (a *Agent) tookBackup(ctx context.Context, began time.Time) {
	err := a.writeBackups(ctx, func(b backupsText) (backupsText, error) {
		taken := map[raftfsm.NodeID]time.Time{}
		maps.Copy(taken, b.Taken)
		s := a.fsm.State()
		maps.DeleteFunc(taken, func(id raftfsm.NodeID, _ time.Time) bool {
			_, ok := s.Member(id)
			return !ok
		})
		taken[a.id] = began
		b.Taken = taken
		return b, nil
	})
	if err != nil {
		a.log.Warn("the cluster does not know of a backup", "err", err)
	}
}

// bestDonor chooses the member that gives a scheduled backup.
func bestDonor(ctx context.Context, client *http.Client, s raftfsm.State) (donor raftfsm.Member, why string, err error) {
	var agents []string
	for _, m := range s.DataMembers() {
		agents = append(agents, m.Address)
	}
	return backup.Choose(ctx, client, agents, backup.Best)
}

// takeBackup has the best replica give one.
func (a *Agent) takeBackup(ctx context.Context) (xtra.Manifest, error) {
	donor, why, err := bestDonor(ctx, a.streams, a.fsm.State())
	if err != nil {
		return xtra.Manifest{}, err
	}
	c := &a.cfg.Backup
	a.log.Info("scheduled backup begins", "donor", donor.Name, "why", why, "to", cmp.Or(c.To, c.S3))
	req, quiet := api.BackupRequest{Throttle: c.Rate(), WithoutRows: c.WithoutRows}, func(backup.Progress) {}
	if c.To != "" {
		return backup.Fetch(ctx, a.streams, donor.Address, c.To, req, quiet)
	}
	store, err := StoreOf(c)
	if err != nil {
		return xtra.Manifest{}, err
	}
	return backup.FetchTo(ctx, a.streams, donor.Address, a.cluster(), store, req, quiet)
}

// trialOf restores backups on a throw-away server beside the real one.
func (a *Agent) trialOf(path string) *backup.Restore {
	return &backup.Restore{Server: mysqldOf(&a.cfg, 1, random(16)), StartTimeout: a.cfg.MySQL.StartTimeout, Backup: path, Logs: a.cfg.Archive.Dir, Log: a.log}
}

// tryBackup restores one. A witness has no mysqld for that: it reads all of it.
func (a *Agent) tryBackup(ctx context.Context, b backup.Kept) error {
	var store *s3.Store
	var err error
	if a.cfg.Backup.To == "" {
		if store, err = StoreOf(&a.cfg.Backup); err != nil {
			return err
		}
	}
	if !a.cfg.Witness {
		r := a.trialOf(b.Where)
		if logs, err := logstore.Files(r.Logs); err == nil && len(logs) == 0 { // the archive has not begun yet
			r.Logs = ""
		}
		if store != nil {
			r.From = store.Source(b.Name)
		}
		_, err := r.Try(ctx, func(backup.Progress) {})
		return err
	}
	if store != nil {
		err = store.Verify(ctx, b.Name)
	} else {
		_, err = backup.Verify(ctx, b.Where, func(backup.Progress) {})
	}
	if errors.Is(err, xtra.ErrDiffers) || errors.Is(err, xtra.ErrIncomplete) {
		return coded.Refused(coded.CodeBadBackup, "%w", err)
	}
	return err
}

func (a *Agent) tidyTrial() {
	if a.cfg.Witness {
		return
	}
	if err := a.trialOf("").TidyTrial(); err != nil {
		a.log.Warn("unfinished trial of a backup not removed", "err", err)
	}
}
