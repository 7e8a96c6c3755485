// This file is the client's side of a plain backup: it receives the files, checks them, and gives the backup its final
// name.

package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/api"
	"ha/api/stream"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/xtra"
)

const fetchSpaceHint = "free disk space in the backup directory (ha backup delete), or choose another directory with --to"

// Progress describes the progress of a backup or restore.
type Progress = api.BackupProgress

// Fetch takes a backup from the agent at addr (host:port) and stores it in dir, which it creates
// if necessary. The backup gets its final name only when it is complete and durable; a failed or
// canceled one is removed. client must come from wire.StreamClient.
func Fetch(ctx context.Context, client *http.Client, addr, dir string, req api.BackupRequest, progress func(Progress)) (xtra.Manifest, error) {
	var m xtra.Manifest
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return m, coded.Failed("create the backup directory: %w", err)
	}
	part, release, err := makePartial(dir)
	if err != nil {
		return m, err
	}
	data := filepath.Join(part, xtra.BackupData)
	if err = os.Mkdir(data, 0o700); err == nil {
		err = watchSpace(ctx, dir, fetchSpaceHint, func(ctx context.Context) (err error) {
			m, err = receive(ctx, client, addr, req, progress, func(total int64) error { return requireSpace(dir, total, fetchSpaceHint) },
				func(ctx context.Context, in io.Reader, note stream.NoteFunc, took func(int64)) (xtra.Tree, []byte, error) {
					return xtra.Receive(ctx, in, data, note, took)
				})
			return err
		})
	}
	if err == nil {
		m.Name, err = publish(dir, part, m)
	}
	release() // NFS cannot remove a directory with an open file
	if err != nil {
		return m, errors.Join(err, os.RemoveAll(part))
	}
	_ = os.Remove(filepath.Join(dir, m.Name, xtra.LockFile))
	return m, nil
}

// Receiver stores backups somewhere other than a directory.
type Receiver interface {
	Receive(ctx context.Context, name string, in io.Reader, note func(kind string, text []byte) error, progress func(n int64)) (xtra.Tree, []byte, error)
	// Finish completes the received backup by writing its manifest.
	Finish(ctx context.Context, m xtra.Manifest) error
	Remove(ctx context.Context, name string) error
}

// fetchTo is like Fetch, but stores the backup in a Receiver.
func fetchTo(
	ctx context.Context, client *http.Client, addr, cluster string, to Receiver, req api.BackupRequest, progress func(Progress),
) (xtra.Manifest, error) {
	name := xtra.BackupName(time.Now(), cluster)
	m, err := receive(ctx, client, addr, req, progress, func(int64) error { return nil },
		func(ctx context.Context, in io.Reader, note stream.NoteFunc, took func(int64)) (xtra.Tree, []byte, error) {
			return to.Receive(ctx, name, in, note, took)
		})
	m.Name = name
	if err == nil {
		err = to.Finish(ctx, m)
	}
	if err != nil && ctx.Err() == nil { // the remains of a canceled backup are removed later, once they are old enough
		err = errors.Join(err, to.Remove(ctx, name))
	}
	return m, err
}

// makePartial creates the directory for a backup in progress under a hidden name, locks it, and then renames it.
// This way, an unlocked partial directory always belongs to an interrupted backup.
func makePartial(dir string) (path string, release func(), err error) {
	hidden, err := os.MkdirTemp(dir, "."+xtra.PartialName)
	if err != nil {
		return "", nil, coded.Failed("create a directory for the backup: %w", err)
	}
	path = filepath.Join(dir, strings.TrimPrefix(filepath.Base(hidden), "."))
	if release, err = xtra.LockDir(hidden); err == nil {
		if err = os.Rename(hidden, path); err != nil {
			release()
		}
	}
	if err != nil {
		return "", nil, errors.Join(coded.Failed("lock %s: %w", path, err), os.RemoveAll(hidden))
	}
	return path, release, nil
}

// receive requests a backup, calls take to store it, and compares the stored files with the donor's checksums.
// It calls checkSpace with the backup's size before the files arrive.
func receive(ctx context.Context, client *http.Client, addr string, req api.BackupRequest, progress func(Progress), checkSpace func(total int64) error,
	take func(ctx context.Context, in io.Reader, note stream.NoteFunc, took func(int64)) (xtra.Tree, []byte, error),
) (xtra.Manifest, error) {
	var m xtra.Manifest
	in, err := stream.Open(ctx, client, addr, api.PathBackup, req)
	if err != nil {
		return m, err
	}
	defer in.Close()
	at := Progress{}
	note := stream.Notes(func(sent Progress) error {
		at = sent
		progress(at)
		if at.Phase == "send" {
			return checkSpace(at.Total)
		}
		return nil
	})
	took := func(n int64) {
		at.Done += n
		progress(at)
	}
	got, end, err := take(in.Context(), in, note, took)
	if err := stream.Result(end, err, &m); err != nil {
		return m, in.Because(err)
	}
	if err := xtra.SameTree(got, m.Tree); err != nil {
		return m, coded.Failed("the backup differs from what the donor sent: %w", err)
	}
	return m, nil
}

// publish syncs the backup to disk, writes its manifest and renames its directory to the final name.
func publish(dir, part string, m xtra.Manifest) (string, error) {
	if err := xtra.Sync(part); err != nil {
		return "", coded.Failed("sync the backup: %w", err)
	}
	m.Name = xtra.BackupName(m.Began, m.Cluster)
	for n := 2; ; n++ {
		if _, err := os.Lstat(filepath.Join(dir, m.Name)); errors.Is(err, fs.ErrNotExist) {
			break
		}
		m.Name = fmt.Sprintf("%s-%d", xtra.BackupName(m.Began, m.Cluster), n)
	}
	if err := xtra.WriteManifest(part, m); err != nil {
		return "", coded.Failed("write the manifest: %w", err)
	}
	if err := os.Rename(part, filepath.Join(dir, m.Name)); err != nil {
		return "", coded.Failed("rename the backup: %w", err)
	}
	if err := fsutil.SyncDir(dir); err != nil {
		return "", coded.Failed("sync %s: %w", dir, err)
	}
	return m.Name, nil
}
