package binlogs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"ha/api/local"
	"ha/backup/archive"
	"ha/coded"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
	"ha/raftfsm"
)

const (
	// archiveResetFile, in the archive, identifies the last GTID reset before the archive's first log.
	archiveResetFile = "archive-reset"
	// archiveCheckEvery is how often fitness is checked while events arrive.
	archiveCheckEvery = 200 * time.Millisecond
)

// fitSource feeds the archive only while the server is fit to be archived.
type fitSource struct {
	archive.Source
	dir     string
	state   func() raftfsm.State
	fitness func(raftfsm.Use) raftfsm.Refusal
}

// History refuses a server that is not fit, or has not reported yet.
func (f fitSource) History(ctx context.Context) (executed, purged gtid.Set, err error) {
	if err := f.check(true); err != nil {
		return executed, purged, err
	}
	return f.Source.History(ctx)
}

// Dump ends when the server is no longer fit, or its logs may leave something out.
func (f fitSource) Dump(ctx context.Context, have gtid.Set, each func(binlog.Event) error) error {
	var checked, compared time.Time
	return f.Source.Dump(ctx, have, func(s binlog.Event) error {
		if (s.Begins != nil || s.Idle) && time.Since(checked) > archiveCheckEvery {
			if err := f.check(false); err != nil {
				return err
			}
			checked = time.Now()
		}
		if s.Begins != nil && time.Since(compared) > archiveCheckEvery {
			if err := f.continues(ctx, have); err != nil {
				return err
			}
			compared = time.Now()
		}
		return each(s)
	})
}

// continues fails if gtid_purged has grown beyond what the archive had when the dump began. Importing
// a mysqldump does that, and the server keeps sending as if nothing were missing. The archive
// distinguishes an import from a purge when it starts the next dump.
func (f fitSource) continues(ctx context.Context, have gtid.Set) error {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	_, purged, err := f.Source.History(ctx)
	if err == nil && !have.Contains(purged) {
		return errors.New("gtid_purged has grown")
	}
	return err
}

func (f fitSource) check(needsReport bool) error {
	switch no := f.fitness(raftfsm.UseArchive); {
	case no.Code == coded.CodeSilent && needsReport: // no code: the server's own status already shows the problem
		return errors.New(no.Text)
	case no.Code != "" && no.Code != coded.CodeSilent:
		return coded.Coded(coded.CodeArchiveUnfit, "archiving to %s is suspended: %s", f.dir, no.Text)
	}
	if b := f.state().Break; b != nil && b.Reset != "" {
		return beganAfterReset(f.dir, b.Reset)
	}
	return nil
}

// beganAfterReset refuses an archive with logs from before a GTID reset: their GTIDs now identify
// other transactions.
func beganAfterReset(dir, reset string) error {
	path := filepath.Join(dir, archiveResetFile)
	recorded, err := os.ReadFile(path)
	if string(recorded) == reset {
		return nil
	}
	var logs []int
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		logs, err = logstore.Files(dir)
	}
	if err == nil && len(logs) > 0 {
		return coded.Coded(coded.CodeArchiveDiverged, "the archive %s holds logs from before the GTIDs were reset: move them away, and take a new backup", dir)
	}
	if err == nil {
		err = os.WriteFile(path, []byte(reset), 0o600)
	}
	if err != nil {
		return coded.Coded(coded.CodeArchiveFailed, "%w", err)
	}
	return nil
}
