package archive

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"ha/internal/fsutil"
	"ha/internal/wait"
)

// unloggedFile in an archive's directory holds the spans in which data bypassed the binary log.
const unloggedFile = "unlogged.json"

const (
	unloggedEvery = time.Second
	// noticeDelay allows for the time that the cluster takes to notice a load. The primary checks every 10 s.
	noticeDelay = 30 * time.Second
)

// Span is a period of time.
type Span struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Unlogged returns the spans in which data bypassed the binary log, oldest first. A backup that began
// before a span ended cannot be replayed past the start of that span.
func (d Dir) Unlogged(context.Context) (spans []Span, err error) {
	text, err := os.ReadFile(filepath.Join(string(d), unloggedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &spans)
	}
	return spans, err
}

// addUnlogged records that the cluster knew of a load at the given time.
func (d Dir) addUnlogged(ctx context.Context, at time.Time) error {
	spans, err := d.Unlogged(ctx)
	if err != nil {
		return err
	}
	at = at.UTC()
	switch from, last := at.Add(-noticeDelay).Truncate(time.Second), len(spans)-1; {
	case last < 0 || from.After(spans[last].To):
		spans = append(spans, Span{From: from, To: at})
	case at.After(spans[last].To):
		spans[last].To = at
	default:
		return nil
	}
	text, err := json.Marshal(spans)
	if err != nil {
		return err
	}
	return fsutil.ReplaceDurably(filepath.Join(string(d), unloggedFile), text, 0o640)
}

// recordUnlogged records loads until ctx is done, even while archiving has stopped.
func (a *Archive) recordUnlogged(ctx context.Context) {
	var noted time.Time
	for failing := false; ctx.Err() == nil; _ = wait.Idle(ctx, unloggedEvery) {
		at := a.cfg.Unlogged()
		if at.IsZero() || at.Equal(noted) {
			continue
		}
		err := Dir(a.cfg.Dir).addUnlogged(ctx, at)
		if err == nil {
			noted = at
		} else if !failing {
			a.cfg.Log.Warn("cannot record in the archive that data bypassed the binary log", "err", err)
		}
		failing = err != nil
	}
}
