// This file downloads and decrypts the binary logs of a plan.

package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/coded"
	"ha/mysqlctl/binlog"
)

// logsNeeded returns the number and the uncompressed size of the plan's logs. It downloads none of them, and fails
// early if the private key does not fit.
func (r *Restore) logsNeeded(ctx context.Context) (count int, size int64, err error) {
	steps := slices.Concat(r.chosen.Stages...)
	for i, step := range steps {
		logs := r.catalog.logs[step.Archive]
		if stored, ok := logs.(*archive.Stored); ok && (i == 0 || i == len(steps)-1) {
			if err := stored.CheckKey(ctx, step.Name); err != nil {
				return 0, 0, err
			}
		}
		bytes, err := logs.Size(ctx, step.Name)
		if err != nil {
			return 0, 0, blameLog(step, err)
		}
		size += bytes
	}
	return len(steps), size, nil
}

func blameLog(step plan.Step, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return coded.Refused(coded.CodeLogGap, "%w", &logError{step, err})
	case errors.Is(err, archive.ErrDamaged), errors.Is(err, binlog.ErrUnreadable):
		return coded.Refused(coded.CodeBadLog, "%w", &logError{step, err})
	case coded.CodeOf(err) == coded.CodeBackupKey:
		return err
	}
	return coded.Failed("download the binary logs: %w", err)
}

// fetchLogs sets r.staged to the paths of the logs of each stage.
func (r *Restore) fetchLogs(ctx context.Context, progress func(Progress)) error {
	r.staged = make([][]string, len(r.chosen.Stages))
	for i, stage := range r.chosen.Stages {
		for _, step := range stage {
			progress(Progress{Phase: "fetch logs"})
			path, err := r.fetchLog(ctx, step)
			if err != nil {
				return blameLog(step, err)
			}
			r.staged[i] = append(r.staged[i], path)
		}
	}
	if d := r.chosen.Damaged; d != nil && !archive.IsPiece(d.Name) && !d.First.IsZero() && r.chosen.Set.Contains(d.Before) {
		part := filepath.Join(r.dir(), "intact")
		if path, err := r.fetchLog(ctx, *d); err == nil && binlog.CopyIntact(path, part) == nil {
			r.staged[len(r.staged)-1] = append(r.staged[len(r.staged)-1], part)
		}
	}
	return nil
}

func (r *Restore) fetchLog(ctx context.Context, step plan.Step) (string, error) {
	logs := r.catalog.logs[step.Archive]
	if path := archive.StablePath(logs, step.Name); path != "" && step.Within.IsEmpty() {
		return path, nil
	}
	number := slices.IndexFunc(r.catalog.Archives, func(x archive.Index) bool { return x.Where == step.Archive })
	dir := filepath.Join(r.dir(), "logs", strconv.Itoa(number)) // the logs of two archives may have the same name
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	if step.Within.IsEmpty() {
		return archive.Fetch(ctx, logs, step.Name, dir)
	}
	return archive.FetchWithin(ctx, logs, step.Name, dir, step.Within)
}
