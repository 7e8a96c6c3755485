// This file deletes the logs that the planner has found to be expired.

package archive

import (
	"context"
	"os"
	"path/filepath"
	"slices"
)

// minFiles is how many of the newest log files are never pruned. The last file is still being
// written, and the file before it may be in the middle of compression.
const minFiles = 2

// Prune removes the log files before the one with the number keep, and returns their names. All pieces of a file
// stay or go together, because they may be merged meanwhile. It removes them in order, so that an interruption leaves no gap.
func Prune(ctx context.Context, l Logs, keep int) (removed []string, err error) {
	names, err := l.Names(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if Number(name) >= min(keep, Number(names[len(names)-1])-minFiles+1) {
			break
		}
		if err := l.Remove(ctx, name); err != nil {
			return removed, err
		}
		removed = append(removed, name)
	}
	return removed, nil
}

// Delete removes the archive that x describes, unless it has grown since. The record of its history goes last.
func Delete(ctx context.Context, l Logs, x *Index) ([]string, error) {
	names, err := l.Names(ctx)
	if err != nil || len(names) > 0 && !slices.ContainsFunc(x.Logs, func(l Log) bool { return l.Name == names[len(names)-1] }) {
		return nil, err
	}
	for i, name := range names {
		if err := l.Remove(ctx, name); err != nil {
			return names[:i], err
		}
	}
	if s, ok := l.(*Stored); ok {
		err = s.pieces.Delete(ctx, stateFile)
		if files, ok := s.files.(interface{ RemoveRecords(context.Context) error }); ok && err == nil {
			err = files.RemoveRecords(ctx)
		}
	}
	if dir := string(dirOf(l)); err == nil && filepath.Base(filepath.Dir(dir)) == historiesDir {
		err = os.RemoveAll(dir)
	}
	return names, err
}
