// This file computes the output of `ha restore --dry-run`.

package backup

import (
	"cmp"
	"context"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/backup/archive"
	"ha/backup/pack"
	"ha/internal/fsutil"
	"ha/xtra"
)

// These rates are the assumptions of an estimate. The read rate of the store is measured.
const (
	unpackRate = 400 << 20 // bytes per second that are decompressed and written to disk
	replayRate = 5 << 20   // bytes of binary logs per second that mysqld applies
	openTime   = 5 * time.Second

	sampleBytes = 16 << 20
	sampleTime  = 2 * time.Second
)

// Plan describes what a restore would do.
type Plan struct {
	Backup  string `json:"backup"`
	History string `json:"history"`
	// Short and Unlogged are what --fallback accepts: why the data would end early, and whose unlogged rows they would lack.
	Short    string        `json:"log_damage,omitempty"`
	Unlogged *archive.Span `json:"unlogged,omitempty"`
	// Bases are the earlier backups that an incremental backup needs, newest first.
	Bases     []string  `json:"bases,omitempty"`
	Taken     time.Time `json:"taken"`
	Bytes     int64     `json:"bytes"`      // the size of the data
	ReadBytes int64     `json:"read_bytes"` // what is read from the store, without the logs
	Logs      string    `json:"logs,omitempty"`
	LogFiles  int       `json:"log_files"`
	LogBytes  int64     `json:"log_bytes"`
	Dir       string    `json:"dir"` // where the space is needed
	Space     int64     `json:"space_needed"`
	Free      int64     `json:"space_free"`
	// Seconds is a rough estimate of the time that the restore takes.
	Seconds int64 `json:"estimated_seconds"`
}

// dryRun makes the checks that precede a restore and returns its plan. It writes nothing.
func (r *Restore) dryRun(ctx context.Context) (p Plan, err error) {
	out, need, err := r.plan(ctx)
	if err != nil {
		return p, err
	}
	p = Plan{
		Backup:    out.Where,
		History:   out.History,
		Short:     out.LogDamage,
		Unlogged:  out.Unlogged,
		Taken:     out.Moment,
		Bytes:     out.Bytes,
		ReadBytes: out.Bytes,
		Logs:      r.archivesUsed(),
		Space:     need,
		Dir:       existingParent(r.dir()),
	}
	p.LogFiles, p.LogBytes, err = r.logsNeeded(ctx)
	if err != nil {
		return p, err
	}
	_, chain, err := r.source().open(ctx)
	if err != nil {
		return p, unusable(out.Where, err)
	}
	sample := ""
	if chain != nil {
		full := chain[len(chain)-1]
		p.ReadBytes, sample = chain.Stored(), path.Join(full.Dir, pack.PartName(full.Packed, full.Packed.Parts/2))
		for _, b := range chain[1:] {
			p.Bases = append(p.Bases, b.Dir)
		}
	} else if len(out.Files) > 0 {
		largest := slices.MaxFunc(out.Files, func(a, b xtra.File) int { return cmp.Compare(a.Size, b.Size) })
		sample = path.Join(r.source().Name, xtra.BackupData, largest.Path)
	}
	p.Seconds = int64(openTime.Seconds()) + max(p.Bytes/unpackRate, p.ReadBytes/r.readRate(ctx, sample)) + p.LogBytes/replayRate
	if space, err := xtra.SpaceOf(p.Dir); err == nil {
		p.Free = space.Free
	}
	if !r.temporary() && !r.place().Interrupted() && fsutil.Exists(r.Server.DataDir) {
		if err := r.checkEmpty(); err != nil {
			return p, err
		}
	}
	return p, requireSpace(p.Dir, need, restoreSpaceHint)
}

func (r *Restore) archivesUsed() string {
	var used []string
	for _, step := range slices.Concat(r.chosen.Stages...) {
		if !slices.Contains(used, step.Archive) {
			used = append(used, step.Archive)
		}
	}
	return strings.Join(used, ", ")
}

func existingParent(dir string) string {
	for !fsutil.Exists(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return dir
}

// readRate measures how many bytes per second one connection reads from an object of the store.
func (r *Restore) readRate(ctx context.Context, name string) int64 {
	ctx, cancel := context.WithTimeout(ctx, sampleTime)
	defer cancel()
	in, err := r.source().Store.Open(ctx, name)
	if err != nil {
		return unpackRate
	}
	defer in.Close()
	began := time.Now()
	n, _ := io.CopyN(io.Discard, in, sampleBytes) // the restore reports errors
	if n == 0 {
		return unpackRate
	}
	return max(1, int64(float64(n)/max(time.Since(began), time.Microsecond).Seconds()))
}
