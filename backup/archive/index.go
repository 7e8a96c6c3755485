// This file reads what the planner needs to know about an archive. It needs no private key.

package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/internal/contain"
	"ha/internal/history"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// Index describes the contents of an archive.
type Index struct {
	Where string
	// Line ends with the history that the logs belong to. It is empty for an archive of a release before 0.4.0.
	Line     history.Line
	Logs     []Log // oldest first
	Complete Complete
	Unlogged []Span
}

// Log describes one file or piece.
type Log struct {
	Name          string
	Before, After gtid.Set
	// First and Last are commit times. For a file that another one follows, Last is only a lower bound.
	First, Last time.Time
	// Runs summarises all commit times. It is nil for such a file, and for a piece of a release before 0.5.0.
	Runs []binlog.Run
	// Damage says why the log cannot be used, and Missing is true if it does not exist. The other fields may then be empty.
	Damage  string
	Missing bool

	of history.History // what a piece's header names
}

// End returns the newest intact log, or the zero value.
func (x *Index) End() Log {
	for _, l := range slices.Backward(x.Logs) {
		if l.Damage == "" {
			return l
		}
	}
	return Log{}
}

// Indexer reads indexes. It remembers the headers of pieces, which never change. The zero value is ready for use.
type Indexer struct {
	mu    sync.Mutex
	known map[string]map[string]Log // by archive and name
}

const (
	indexWorkers = 16
	// indexTries limits how often Read starts over because a listed log was merged or pruned.
	indexTries = 5
)

// Read returns the index of an archive.
func (r *Indexer) Read(ctx context.Context, logs Logs) (x Index, err error) {
	for range indexTries {
		if x, err = r.read(ctx, logs); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return x, err
}

func (r *Indexer) read(ctx context.Context, logs Logs) (x Index, err error) {
	// The records are written after the logs that they describe, so they are read first.
	x.Where = fmt.Sprint(logs)
	x.Complete, _ = logs.Complete(ctx) // without it, an idle period cannot be restored
	var st state
	var lost error // the damage of the state
	x.Unlogged, lost = logs.Unlogged(ctx)
	if lost != nil && !errors.Is(lost, ErrDamaged) {
		return x, fmt.Errorf("read the record of writes that bypassed the binary log (if it is damaged, move it away to go without that check): %w", lost)
	}
	if s, ok := logs.(*Stored); ok && lost == nil {
		if st, err = readState(ctx, s.pieces); err != nil {
			return x, err
		}
	}
	x.Line = st.Line
	if len(x.Line) == 0 {
		x.Line, err = lineOf(logs)
		if err != nil {
			return x, err
		}
	}
	names, err := logs.Names(ctx)
	if err != nil {
		return x, err
	}
	x.Logs, err = r.heads(ctx, logs, names)
	if err != nil {
		return x, err
	}
	if err := endFiles(ctx, logs, x.Logs); err != nil {
		return x, err
	}
	x.checkHistory()
	r.remember(&x)
	if lost != nil && len(x.Logs) > 0 {
		x.Unlogged = []Span{{From: cmp.Or(x.Logs[0].First, time.Unix(0, 0)), To: x.End().Last.Add(time.Second), Unknown: lost.Error()}}
	}
	x.markMissing(&st)
	return x, nil
}

// heads reads the beginning of each log.
func (r *Indexer) heads(ctx context.Context, logs Logs, names []string) ([]Log, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	where := fmt.Sprint(logs)
	out := make([]Log, len(names))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(indexWorkers)
	for i, name := range names {
		if l, ok := r.known[where][name]; ok {
			out[i] = l
			continue
		}
		g.Go(contain.Err(ctx, func() (err error) {
			out[i], err = readLog(ctx, logs, name)
			return out[i].noteDamage(err)
		}))
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	return out, nil
}

// remember keeps the headers of the usable pieces. An operator may yet replace the others.
func (r *Indexer) remember(x *Index) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known == nil {
		r.known = map[string]map[string]Log{}
	}
	r.known[x.Where] = map[string]Log{}
	for _, l := range x.Logs {
		if IsPiece(l.Name) && l.Damage == "" {
			r.known[x.Where][l.Name] = l
		}
	}
}

func readLog(ctx context.Context, logs Logs, name string) (Log, error) {
	if s, ok := logs.(*Stored); ok && IsPiece(name) {
		h, err := readHeader(ctx, s.pieces, name)
		return Log{Name: name, Before: h.Before, After: h.After, First: h.First, Last: h.Last, Runs: h.Runs,
			of: history.History{ID: h.History, Cluster: h.Cluster}}, err
	}
	h, err := Head(ctx, logs, name)
	if err != nil && binlog.IsEncrypted(localPath(logs, name)) {
		err = fmt.Errorf("%w; encrypted binary logs can be read only by the server that wrote them: "+
			"use an archive, or fetch the logs with `mysqlbinlog --read-from-remote-server --raw`", err)
	}
	return Log{Name: name, Before: h.Before, First: h.First, Last: h.First}, err
}

// noteDamage records err if it is the log's fault, and returns it otherwise.
func (l *Log) noteDamage(err error) error {
	if errors.Is(err, ErrDamaged) || errors.Is(err, binlog.ErrUnreadable) {
		l.Damage = err.Error()
		return nil
	}
	return err
}

// endFiles finds out where the whole files end. It reads only those whose successor does not say so.
func endFiles(ctx context.Context, logs Logs, all []Log) error {
	for i := range all {
		l := &all[i]
		switch {
		case IsPiece(l.Name) || l.Damage != "":
		case i+1 < len(all) && all[i+1].Damage == "" && !all[i+1].First.IsZero() && missingBetween(l.Name, all[i+1].Name) == "":
			l.After = all[i+1].Before
		default:
			var times binlog.Times
			set, at, err := endOfFile(ctx, logs, l.Name, &times)
			if err == nil {
				l.After, l.Last, l.Runs = set.Union(l.Before), at, times.Runs()
			} else if err := l.noteDamage(fmt.Errorf("%s: %w", l.Name, err)); err != nil {
				return err
			}
		}
	}
	return nil
}

func endOfFile(ctx context.Context, logs Logs, name string, times *binlog.Times) (set gtid.Set, at time.Time, err error) {
	path := localPath(logs, name)
	if path == "" || isCompressed(path) {
		dir, err := os.MkdirTemp("", "ha-log-")
		if err != nil {
			return set, at, err
		}
		defer os.RemoveAll(dir)
		if path, err = fetchPlain(ctx, logs, name, dir); err != nil {
			return set, at, err
		}
	}
	return times.ReadEnd(path)
}

// checkHistory takes the history from the pieces if the archive's own record is lost, and rejects pieces that were
// copied in from another history.
func (x *Index) checkHistory() {
	for i, l := range x.Logs {
		switch {
		case l.of.ID == "":
		case len(x.Line) == 0:
			x.Line = history.Line{l.of}
		case l.of.ID != x.Line.Current().ID:
			x.Logs[i] = Log{Name: l.Name, Damage: fmt.Sprintf("%s/%s belongs to the history %s, not to %s", x.Where, l.Name, l.of.ID, x.Line.Current().ID)}
		}
	}
}

// markMissing adds an entry for each log that the names or the archive's state show to be lost.
func (x *Index) markMissing(st *state) {
	var out []Log
	missing := func(name string) {
		out = append(out, Log{Name: name, Missing: true, Damage: name + " is missing in " + x.Where})
	}
	previous := ""
	for _, l := range x.Logs {
		if name := missingBetween(cmp.Or(previous, l.Name), l.Name); name != "" {
			missing(name)
		}
		out, previous = append(out, l), l.Name
	}
	if st.Last != "" && !reaches(previous, st.Last) {
		missing(st.Last)
	}
	if n := len(out) - 1; n >= 0 && out[n].Damage != "" && out[n].Name == st.Last {
		out[n].After = st.After
	}
	x.Logs = out
}
