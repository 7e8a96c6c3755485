package archive

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"ha/internal/fsutil"
	"ha/mysqlctl/logstore"
)

// With encryption, the logs are first written to a spool on this host, because an encrypted file cannot be
// appended to or repaired after a crash without the private key. The log files have one sequence of numbers,
// whether they are in the spool, in the archive directory or in pieces.

// workDir is the subdirectory of Config.Spool for temporary files.
const workDir = "work"

func (a *Archive) spool(id string) string { return filepath.Join(a.cfg.Spool, id) }
func (a *Archive) work() string           { return filepath.Join(a.cfg.Spool, workDir) }

// open opens the log store that new transactions are written to, and returns the archive's ID.
func (a *Archive) open(ctx context.Context) (id string, err error) {
	if a.cfg.Spool == "" {
		a.store, err = logstore.Open(a.cfg.Dir, a.cfg.Size, true, a.cfg.Log)
		return "", err
	}
	a.shipper.writing.Lock()
	defer a.shipper.writing.Unlock()
	stored := Dir(a.cfg.Dir).stored("")
	names, err := stored.Names(ctx)
	if err != nil {
		return "", err
	}
	if id, err = a.prepareSpool(len(names) == 0); err != nil {
		return "", err
	}
	other := a.spool(id)
	a.meter.Dir = a.cfg.Dir
	if len(a.cfg.Recipients) > 0 {
		a.meter.Dir, other = other, a.cfg.Dir
	}
	a.store, err = logstore.Open(a.meter.Dir, a.cfg.Size, true, a.cfg.Log)
	if err != nil {
		return "", err
	}
	if err = a.continueAfterFiles(other); err == nil && len(names) > 0 {
		err = a.continueAfterPiece(ctx, stored, names[len(names)-1])
	}
	if err != nil {
		return "", errors.Join(err, a.store.Close())
	}
	return id, nil
}

// prepareSpool creates the spool of this archive and deletes those of earlier archives. An empty archive gets a
// new ID, because its files will have the same numbers as any that were moved out of the directory.
func (a *Archive) prepareSpool(empty bool) (id string, err error) {
	if empty {
		a.mu.Lock()
		a.status.id = ""
		a.mu.Unlock()
		if err := os.Remove(filepath.Join(a.cfg.Dir, idFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	if id, err = Dir(a.cfg.Dir).ID(); err != nil {
		return "", err
	}
	if err := errors.Join(os.MkdirAll(a.spool(id), 0o700), os.MkdirAll(a.work(), 0o700)); err != nil {
		return "", err
	}
	entries, err := os.ReadDir(a.cfg.Spool)
	for _, e := range entries {
		if e.Name() != id && e.Name() != workDir {
			err = errors.Join(err, os.RemoveAll(filepath.Join(a.cfg.Spool, e.Name())))
		}
	}
	return id, errors.Join(err, fsutil.SyncDir(a.cfg.Spool))
}

// continueAfterFiles makes the store continue after the files in dir if those are newer, as when encryption was
// turned on or off.
func (a *Archive) continueAfterFiles(dir string) error {
	numbers, err := logstore.Files(dir)
	if err != nil || len(numbers) == 0 || numbers[len(numbers)-1] <= a.store.End().Number {
		return err
	}
	newer, err := logstore.Open(dir, a.cfg.Size, true, a.cfg.Log)
	if err != nil {
		return err
	}
	set, err := newer.Set()
	if err = errors.Join(err, newer.Close()); err != nil {
		return err
	}
	return a.store.ContinueAfter(newer.End(), set, newer.LastCommit())
}

// continueAfterPiece makes the store continue after the archive's last piece if that is newer, as when the spool was lost.
func (a *Archive) continueAfterPiece(ctx context.Context, stored *Stored, name string) error {
	p, ok := parsePiece(name)
	if !ok || !a.store.End().Before(p.end()) {
		return nil
	}
	h, err := readHeader(ctx, stored.pieces, name)
	if err != nil {
		return err
	}
	return a.store.ContinueAfter(p.end(), h.After, h.Last)
}
