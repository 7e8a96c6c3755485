// This file keeps the logs of different histories apart within archive.dir.

package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"ha/backup/objects"
	"ha/internal/crypt"
	"ha/internal/fsutil"
	"ha/internal/history"
	"ha/internal/statefile"
)

const (
	// historiesDir has a subdirectory for each history that found archive.dir taken by another.
	historiesDir = "histories"
	// resetFile was written by release 0.3.0. It identifies the last reset of the GTIDs before the archive began.
	resetFile = "archive-reset"
)

// historyFile has the line of the history that the logs in a directory belong to.
var historyFile = statefile.ArchiveHistory.Name

// lineOf returns the line that an archive's directory names, or nil.
func lineOf(logs Logs) (line history.Line, err error) {
	dir := dirOf(logs)
	if dir == "" {
		return nil, nil
	}
	line, _, err = statefile.ReadJSON[history.Line](statefile.ArchiveHistory.In(string(dir)))
	if errors.Is(err, statefile.ErrDamaged) {
		err = fmt.Errorf("the archive is %w: %w", ErrDamaged, err)
	}
	return line, err
}

// label records which history the logs in the directory belong to.
func (d Dir) label(ctx context.Context, line history.Line) error {
	if len(line) == 0 || fsutil.MayExist(filepath.Join(string(d), historyFile)) {
		return nil
	}
	text, err := json.Marshal(line)
	if err != nil {
		return err
	}
	return objects.Write(ctx, objects.Dir(d), historyFile, text)
}

// DirFor returns the directory in which to archive the line's current history: root, or a subdirectory if root has the
// logs of another history. If an earlier release wrote root's logs, continues decides whether they belong to the
// current history. It gets their end, and the last reset that they know of.
func DirFor(ctx context.Context, root string, line history.Line, continues func(end Log, reset string) (bool, error)) (string, error) {
	sub := filepath.Join(root, historiesDir, line.Current().ID)
	if fsutil.MayExist(sub) {
		return sub, nil
	}
	named, err := lineOf(Dir(root))
	if err != nil || named.Current().ID == line.Current().ID {
		return root, err
	}
	if len(named) == 0 {
		x, err := new(Indexer).Read(ctx, Open(root, ""))
		if err != nil || len(x.Logs) == 0 || x.Line.Current().ID == line.Current().ID {
			return root, err
		}
		reset, err := os.ReadFile(filepath.Join(root, resetFile))
		if err != nil && !fsutil.IsAbsent(err) {
			return root, err
		}
		if own, err := continues(x.End(), string(reset)); err != nil || own && len(x.Line) == 0 {
			return root, err
		}
	}
	return sub, errors.Join(os.MkdirAll(sub, 0o750), fsutil.SyncDir(filepath.Dir(sub)), fsutil.SyncDir(root))
}

// All returns the archives of all histories in a directory. The directory may also have one server's binary logs.
func All(root string, keys crypt.IdentityFile) ([]Logs, error) {
	top, err := openAny(root, keys)
	if err != nil {
		return nil, err
	}
	all := []Logs{top}
	entries, err := os.ReadDir(filepath.Join(root, historiesDir))
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	for _, e := range entries {
		if e.IsDir() {
			all = append(all, Open(filepath.Join(root, historiesDir, e.Name()), keys))
		}
	}
	return all, err
}
