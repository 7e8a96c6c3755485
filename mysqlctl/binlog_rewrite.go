// This file shortens the binary log of a running MariaDB, and hides the steps of that from the agent's other work.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"ha/internal/fsutil"
	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

const (
	// keptPrefix begins the name of the second link that keeps a binary log from being deleted.
	keptPrefix = ".ha_kept."
	// rewriteSpace is the free space that a rewrite needs, because mysqld stops logging if it cannot create a log.
	rewriteSpace = 256 << 10
)

var errRewritten = errors.New("the replica's own statements were removed from it")

// rewriter is the key that marks the context of a rewrite.
type rewriter struct{}

// beginRewrite makes betweenRewrites wait until end is called, except under the returned context.
func (s *Files) beginRewrite(ctx context.Context) (_ context.Context, end func()) {
	s.rewrites.Add(1)
	return context.WithValue(ctx, rewriter{}, true), func() { s.rewrites.Add(1) }
}

// betweenRewrites repeats read until no rewrite has overlapped it. During one, the server seems to have lost its GTIDs.
func (s *Files) betweenRewrites(ctx context.Context, read func() error) error {
	for {
		if before := s.rewrites.Load(); before%2 == 0 || ctx.Value(rewriter{}) != nil {
			if err := read(); s.rewrites.Load() == before {
				return err
			}
		}
		if err := wait.For(ctx, positionPoll); err != nil {
			return err
		}
	}
}

// Rewrites returns a number that changes when RemoveNoOps begins and ends its change of the binary log.
func (s *Binlogs) Rewrites() uint64 { return s.files.rewrites.Load() }

func (s *Files) noOpTail(ctx context.Context, errant func(gtid.DomainGTID) bool) (logCut, error) {
	files, err := s.binlogFiles()
	if err != nil {
		return logCut{}, err
	}
	tail, err := binlog.ReadNoOpTail(ctx, files, errant)
	return logCut{tail, files}, err
}

// logCut is a place in a list of binary logs.
type logCut struct {
	binlog.NoOpTail
	files []string
}

// keepLogs runs restart, which deletes all binary logs, and then puts back what precedes the cut. MariaDB has no other
// way to forget a GTID. If this is interrupted, the earlier logs count as purged.
func (s *Files) keepLogs(cut logCut, restart func() error) error {
	kept, newest := cut.files[:cut.File+1], cut.files[len(cut.files)-1]
	dir, suffix := filepath.Dir(newest), filepath.Ext(newest)
	number, err := strconv.Atoi(strings.TrimPrefix(suffix, "."))
	if err = errors.Join(err, fsutil.ProbeSpace(dir, rewriteSpace)); err != nil {
		return err
	}
	removeKeptLinks(dir)
	defer removeKeptLinks(dir)
	link := func(name string) string { return filepath.Join(dir, keptPrefix+filepath.Base(name)) }
	for _, name := range kept {
		if err := os.Link(name, link(name)); err != nil {
			return err
		}
	}
	// mysqld numbers a new log after the highest that it finds in the directory.
	highest := fmt.Sprintf("%s.%06d", strings.TrimSuffix(newest, suffix), number+1)
	f, err := os.OpenFile(highest, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(highest)
	if err := errors.Join(f.Close(), restart()); err != nil {
		return err
	}
	last := link(kept[cut.File])
	if err := errors.Join(os.Truncate(last, cut.Offset), syncFile(last)); err != nil {
		return err
	}
	for _, name := range kept {
		if err := os.Link(link(name), name); err != nil { // unlike a rename, this replaces nothing
			return err
		}
	}
	if err := fsutil.SyncDir(dir); err != nil {
		return err
	}
	return s.prependToIndex(kept)
}

func removeKeptLinks(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), keptPrefix) {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// prependToIndex lists earlier binary logs in the index. mysqld reads it at its next rotation or start.
func (s *Files) prependToIndex(files []string) error {
	w, err := s.currentSettings()
	if err != nil {
		return err
	}
	index := s.indexOf(w.Binary, w.ID)
	listed, err := os.ReadFile(index)
	if err != nil {
		return err
	}
	first, _, _ := strings.Cut(string(listed), "\n")
	spelled, _ := filepath.Split(first) // mysqld compares the names as text
	var text []byte
	for _, name := range files {
		if relative := spelled + filepath.Base(name); s.inDir(relative) == name {
			name = relative
		}
		text = append(text, name+"\n"...)
	}
	info, err := os.Stat(index)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(index), keptPrefix)
	if err != nil {
		return err
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok {
		err = f.Chown(int(owner.Uid), int(owner.Gid))
	}
	return fsutil.Install(f, index, append(text, listed...), errors.Join(err, f.Chmod(info.Mode())))
}
