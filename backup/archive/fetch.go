// This file copies logs out of an archive, for a replay.

package archive

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

func isCompressed(name string) bool { return strings.HasSuffix(name, binlog.CompressedSuffix) }

// dirOf returns the directory of an archive on this host, or "".
func dirOf(logs Logs) Dir {
	switch l := logs.(type) {
	case Dir:
		return l
	case *serverDir:
		return l.Dir
	case *Stored:
		return dirOf(l.files)
	}
	return ""
}

// localPath returns the path of a log that is a whole file on this host, and otherwise "".
func localPath(logs Logs, name string) string {
	if dir := dirOf(logs); dir != "" && !IsPiece(name) {
		return filepath.Join(string(dir), name)
	}
	return ""
}

// StablePath returns the path of a log that can be read in place, because no agent is about to compress it, or "".
func StablePath(logs Logs, name string) string {
	if _, ofServer := logs.(*serverDir); ofServer || isCompressed(name) {
		return localPath(logs, name)
	}
	return ""
}

// Fetch copies a log into dir, decrypted, and returns the path of the copy. The path ends in .zst if the copy is compressed.
func Fetch(ctx context.Context, logs Logs, name, dir string) (path string, err error) {
	var in io.ReadCloser
	path = filepath.Join(dir, name)
	if s, ok := logs.(*Stored); ok && IsPiece(name) {
		path += binlog.CompressedSuffix
		in, err = s.openCompressed(ctx, name)
	} else {
		in, err = logs.Open(ctx, name)
	}
	if err != nil {
		return "", err
	}
	defer in.Close()
	if f, ok := in.(*os.File); ok { // the file may have been compressed after it was listed
		path = filepath.Join(dir, filepath.Base(f.Name()))
	}
	return path, binlog.WriteFile(path, os.O_TRUNC, func(out io.Writer) error {
		_, err := io.Copy(out, in)
		return err
	})
}

// fetchPlain is like [Fetch], but the copy is never compressed.
func fetchPlain(ctx context.Context, logs Logs, name, dir string) (string, error) {
	path, err := Fetch(ctx, logs, name, dir)
	if err != nil || !isCompressed(path) {
		return path, err
	}
	plain := strings.TrimSuffix(path, binlog.CompressedSuffix)
	return plain, errors.Join(binlog.DecompressFile(path, plain), os.Remove(path))
}

// FetchWithin is like [fetchPlain], but the copy ends before the first transaction that is not in set.
func FetchWithin(ctx context.Context, logs Logs, name, dir string, set gtid.Set) (string, error) {
	path, err := fetchPlain(ctx, logs, name, dir)
	if err != nil {
		return "", err
	}
	var end int64
	_, err = binlog.ReadTransactions(path, func(t binlog.TxHeader, off, _ int64) error {
		if end == 0 && !set.Has(t.UUID, t.Tag, t.Number) {
			end = off
		}
		return nil
	})
	if end > 0 {
		return path, os.Truncate(path, end)
	}
	return path, err
}
