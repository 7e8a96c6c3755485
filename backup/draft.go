// This file keeps an unfinished packed backup, with the checkpoint from which it can resume.

package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"ha/backup/objects"
	"ha/backup/pack"
	"ha/internal/coded"
	"ha/xtra"
)

// checkpointFile, in an unfinished packed backup, records what is needed to resume it.
const checkpointFile = "resume.json"

// checkpoint is the contents of checkpointFile.
type checkpoint struct {
	Snapshot remoteSnapshot   `json:"snapshot"`
	Sums     pack.Sums        `json:"sums"`  // of the objects that are stored
	Sizes    map[string]int64 `json:"sizes"` // of the same objects
	At       time.Time        `json:"at"`
}

// readCheckpoint returns the checkpoint of an unfinished backup, or nil if the backup cannot be resumed.
// It is too old only if both now and this host's clock say so.
func readCheckpoint(ctx context.Context, store Store, name string, now time.Time) *checkpoint {
	var c checkpoint
	text, err := objects.Read(ctx, objects.Sub(store.Objects(), name), checkpointFile)
	if err != nil || json.Unmarshal(text, &c) != nil || c.Snapshot.Manifest.Packed == nil || c.Sums == nil || c.Sizes == nil {
		return nil
	}
	tooOld := !now.IsZero() && now.Sub(c.At).Abs() > ResumeWithin && time.Since(c.At).Abs() > ResumeWithin
	if tooOld {
		return nil
	}
	return &c
}

// draft is an unfinished packed backup in a store. In a directory it has a temporary name and is locked.
// In a bucket it has its final name, and lacks the manifest.
type draft struct {
	objects.Store
	store  Store
	name   string
	unlock func()
}

func newDraft(ctx context.Context, store Store, m *xtra.Manifest) (*draft, error) {
	if dir, ok := store.(Dir); ok {
		path, unlock, err := makePartial(string(dir))
		return &draft{objects.Dir(path), store, filepath.Base(path), unlock}, err
	}
	name := xtra.BackupName(m.Began, m.Cluster)
	for n := 2; ; n++ {
		there, err := store.Objects().List(ctx, name)
		if err != nil || len(there) == 0 {
			return &draft{objects.Sub(store.Objects(), name), store, name, func() {}}, err
		}
		name = fmt.Sprintf("%s-%d", xtra.BackupName(m.Began, m.Cluster), n)
	}
}

// reopenDraft opens the draft of an interrupted backup.
func reopenDraft(store Store, name string) (*draft, error) {
	dir, ok := store.(Dir)
	if !ok {
		return &draft{objects.Sub(store.Objects(), name), store, name, func() {}}, nil
	}
	unlock, err := xtra.LockDir(dir.Path(name))
	if errors.Is(err, xtra.ErrLocked) {
		return nil, coded.Busy("another process is still writing %s", dir.Path(name)).WithHint("wait for that backup to finish")
	}
	return &draft{objects.Dir(dir.Path(name)), store, name, unlock}, err
}

// close unlocks the draft. Later calls do nothing.
func (d *draft) close() {
	d.unlock()
	d.unlock = func() {}
}

// publish writes the manifest, and returns the backup's final name. The checkpoint is deleted last, so that
// the backup can be resumed until it is complete. A checkpoint in a complete backup is ignored.
func (d *draft) publish(ctx context.Context, m xtra.Manifest) (name string, err error) {
	if dir, ok := d.store.(Dir); ok {
		if err := d.Delete(ctx, xtra.ManifestFile); err != nil { // an interrupted attempt may have written it
			return "", err
		}
		if name, err = publish(string(dir), dir.Path(d.name), m); err == nil {
			d.close()
			_ = os.Remove(filepath.Join(dir.Path(name), xtra.LockFile))
			_ = os.Remove(filepath.Join(dir.Path(name), checkpointFile))
		}
		return name, err
	}
	m.Name = d.name
	text, err := xtra.EncodeManifest(m)
	if err != nil {
		return "", err
	}
	if err = retry(ctx, func() error { return objects.Write(ctx, d, xtra.ManifestFile, text) }); err == nil {
		_ = d.Delete(ctx, checkpointFile)
	}
	return d.name, err
}

// discardTimeout limits the removal of a failed backup. What is left is removed later, like any interrupted backup.
const discardTimeout = 30 * time.Second

func (d *draft) discard(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTimeout)
	defer cancel()
	d.close() // NFS cannot remove a directory with an open file
	return d.store.Remove(ctx, d.name)
}
