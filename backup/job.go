package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"time"

	"ha/api"
	"ha/raftfsm"
	"ha/xtra"
)

// Job takes one backup of a cluster, for `ha backup` or for the schedule.
type Job struct {
	Client  *http.Client // from wire.StreamClient
	Cluster string
	// To is a Dir, or a Store that is also a Receiver.
	To      Store
	Request api.SnapshotRequest
	// Packed asks for a compressed backup instead of a plain data directory. Recipients and Incremental need it.
	Packed bool
	// Incremental asks for an incremental backup if there is a base for it; see [Base] for FullEvery.
	Incremental bool
	FullEvery   time.Duration
	// KeepCanceled leaves a canceled packed backup to be resumed. Otherwise only a failure or a kill does that.
	KeepCanceled bool
	// Choose selects the donor, like the function [Choose].
	Choose   func(ctx context.Context, usual string) (donor raftfsm.Member, why string, err error)
	Progress func(Progress)
	// Note receives remarks for the operator.
	Note func(text string)
}

// Take takes a new backup.
func (j *Job) Take(ctx context.Context) (m xtra.Manifest, err error) {
	base, err := j.base(ctx)
	if err != nil {
		return m, err
	}
	usual := ""
	if base != nil {
		usual = base.Donor
	}
	donor, why, err := j.Choose(ctx, usual)
	if err != nil {
		return m, err
	}
	j.Note(fmt.Sprintf("backup of %s: %s", donor.Name, why))
	if j.Packed {
		return j.takePacked(ctx, donor.Address, base)
	}
	if bucket, ok := j.To.(Receiver); ok {
		return fetchTo(ctx, j.Client, donor.Address, j.Cluster, bucket, j.Request.BackupRequest, j.Progress)
	}
	return Fetch(ctx, j.Client, donor.Address, j.To.String(), j.Request.BackupRequest, j.Progress)
}

// base returns the backup to build on, or nil for a full backup.
func (j *Job) base(ctx context.Context) (base *Stored, err error) {
	if !j.Incremental {
		return base, nil
	}
	all, err := j.To.Backups(ctx)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	base, whyNot := Base(all, j.Cluster, j.Request.Recipients, j.FullEvery)
	if base == nil {
		j.Note("taking a full backup, because " + whyNot)
	}
	return base, nil
}
