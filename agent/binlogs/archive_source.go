// This file suspends archiving from an unfit server, and notices imports on it.

package binlogs

import (
	"context"
	"errors"
	"time"

	"ha/api/local"
	"ha/backup/archive"
	"ha/internal/coded"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	// archiveCheckEvery is how often the server's fitness for archiving is rechecked while binary log events arrive.
	archiveCheckEvery = 200 * time.Millisecond
)

// fitSource passes binary log events to the archive only while the server's data can be trusted.
type fitSource struct {
	archive.Source
	dir     string
	fitness func(raftfsm.Use) raftfsm.Refusal
}

// History returns gtid_executed and gtid_purged. It fails if the server's data are unfit to archive or not checked yet.
func (f fitSource) History(ctx context.Context) (executed, purged gtid.Set, err error) {
	if err := f.check(true); err != nil {
		return executed, purged, err
	}
	return f.Source.History(ctx)
}

// Dump streams the binary log. It stops when the server becomes unfit for archiving, or when transactions may
// be missing from the stream.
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

// continues returns an error if gtid_purged contains transactions that were not in the archive when streaming began.
// Importing a mysqldump file causes that, and the server does not report it on an open stream. The error makes the
// archive reconnect and find out whether the cause was an import or an ordinary purge.
func (f fitSource) continues(ctx context.Context, have gtid.Set) error {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	_, purged, err := f.Source.History(ctx)
	if err == nil && !have.Contains(purged) {
		return errors.New("gtid_purged has grown: the server has transactions that are neither in its binary logs nor in the archive")
	}
	return err
}

func (f fitSource) check(needsReport bool) error {
	switch no := f.fitness(raftfsm.UseArchive); {
	case no.Code == coded.CodeSilent && needsReport: // return no HA- code, because `ha status` already reports the unresponsive server
		return errors.New(no.Text)
	case no.Code != "" && no.Code != coded.CodeSilent:
		return coded.Coded(coded.CodeArchiveUnfit, "archiving to %s is suspended: %s", f.dir, no.Text)
	}
	return nil
}
