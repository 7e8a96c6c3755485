package backup

import (
	"context"
	"encoding/json"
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
	"ha/coded"
	"ha/xtra"
)

// Progress says how a backup or a restore goes.
type Progress = api.BackupProgress

// Fetch has the agent at addr (host:port) take a backup and keeps it in dir, which is
// made if it is missing. It gets its name when it is whole and durable, and not
// before; what failed or was ended is removed. client is wire.StreamClient's.
func Fetch(ctx context.Context, client *http.Client, addr, dir string, req api.BackupRequest, progress func(Progress)) (xtra.Manifest, error) {
	var m xtra.Manifest
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return m, coded.Failed("make the directory for backups: %w", err)
	}
	part, release, err := makePartial(dir)
	if err != nil {
		return m, err
	}
	const hint = "make room there (ha backup delete), or take another directory with --to"
	data := filepath.Join(part, xtra.BackupData)
	if err = os.Mkdir(data, 0o700); err == nil {
		err = watchRoom(ctx, dir, hint, func(ctx context.Context) (err error) {
			m, err = receive(ctx, client, addr, req, progress, func(total int64) error { return needRoom(dir, total, hint) },
				func(ctx context.Context, in io.Reader, note noted, took func(int64)) (xtra.Tree, []byte, error) {
					return xtra.Receive(ctx, in, data, note, took)
				})
			return err
		})
	}
	if err == nil {
		m.Name, err = publish(dir, part, m)
	}
	release() // NFS removes no directory with an open file
	if err != nil {
		return m, errors.Join(err, os.RemoveAll(part))
	}
	_ = os.Remove(filepath.Join(dir, m.Name, xtra.LockFile))
	return m, nil
}

// noted takes the notes in a stream.
type noted = func(kind string, text []byte) error

// Receiver keeps backups that are in no directory.
type Receiver interface {
	Receive(ctx context.Context, name string, in io.Reader, note func(kind string, text []byte) error, progress func(n int64)) (xtra.Tree, []byte, error)
	// Finish makes what was received a backup.
	Finish(ctx context.Context, m xtra.Manifest) error
	Remove(ctx context.Context, name string) error
}

// FetchTo has the agent at addr take a backup, as Fetch does, and keeps it elsewhere.
func FetchTo(ctx context.Context, client *http.Client, addr, cluster string, to Receiver, req api.BackupRequest, progress func(Progress)) (xtra.Manifest, error) {
	name := xtra.BackupName(time.Now(), cluster)
	m, err := receive(ctx, client, addr, req, progress, func(int64) error { return nil },
		func(ctx context.Context, in io.Reader, note noted, took func(int64)) (xtra.Tree, []byte, error) {
			return to.Receive(ctx, name, in, note, took)
		})
	m.Name = name
	if err == nil {
		err = to.Finish(ctx, m)
	}
	if err != nil && ctx.Err() == nil { // else it is removed when it is old
		err = errors.Join(err, to.Remove(ctx, name))
	}
	return m, err
}

// makePartial makes a directory that is locked for as long as this process lives:
// so it is known which leftovers are some. It has no name of one before it is locked.
func makePartial(dir string) (path string, release func(), err error) {
	hidden, err := os.MkdirTemp(dir, "."+xtra.PartialName)
	if err != nil {
		return "", nil, coded.Failed("make the directory of the backup: %w", err)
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

// receive has take keep what comes, and compares it with what the donor has read. room
// says whether there is any for that many bytes.
func receive(ctx context.Context, client *http.Client, addr string, req api.BackupRequest, progress func(Progress), room func(total int64) error,
	take func(ctx context.Context, in io.Reader, note noted, took func(int64)) (xtra.Tree, []byte, error),
) (xtra.Manifest, error) {
	var m xtra.Manifest
	in, err := stream.Open(ctx, client, addr, api.PathBackup, req)
	if err != nil {
		return m, err
	}
	defer in.Close()
	at := Progress{}
	note := func(kind string, text []byte) error {
		switch kind {
		case stream.NoteError:
			return stream.Failure(text)
		case stream.NoteProgress:
			if err := json.Unmarshal(text, &at); err != nil {
				return err
			}
			progress(at)
			if at.Phase == "send" {
				return room(at.Total)
			}
		}
		return nil
	}
	took := func(n int64) {
		at.Done += n
		progress(at)
	}
	got, end, err := take(in.Context(), in, note, took)
	if errors.Is(err, xtra.ErrCutShort) {
		err = coded.Failed("the donor is gone: %w", err)
	}
	if err != nil {
		return m, in.Because(err)
	}
	if err := json.Unmarshal(end, &m); err != nil {
		return m, fmt.Errorf("read the donor's list of files: %w", err)
	}
	if err := xtra.SameTree(got, m.Tree); err != nil {
		return m, coded.Failed("the backup is not what the donor sent: %w", err)
	}
	return m, nil
}

// publish makes the backup durable and gives it its name.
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
		return "", coded.Failed("name the backup: %w", err)
	}
	if err := xtra.SyncDir(dir); err != nil {
		return "", coded.Failed("sync %s: %w", dir, err)
	}
	return m.Name, nil
}
