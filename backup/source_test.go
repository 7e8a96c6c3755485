package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path"
	"time"

	"ha/backup/objects"
	"ha/xtra"
)

// endless is a store with a plain backup that is larger than its manifest says. Its only file stalls after 39 MiB.
// If err is set, opening that file fails instead.
type endless struct {
	objects.Store
	err error
}

func (e endless) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if path.Base(name) == xtra.ManifestFile {
		text, err := xtra.EncodeManifest(xtra.Manifest{Bytes: 1, Tree: xtra.Tree{Files: []xtra.File{{Path: "ibdata1"}}}})
		return io.NopCloser(bytes.NewReader(text)), err
	}
	return io.NopCloser(io.MultiReader(bytes.NewReader(make([]byte, 39<<20)), stalled(ctx.Done()))), e.err
}

const endlessBackup = "s3://bucket/b"

// endlessBucket lists the backup of an endless store.
type endlessBucket struct {
	listed
	files endless
}

func (b *endlessBucket) Objects() objects.Store { return b.files }

func (endless) List(context.Context, string) ([]objects.Info, error) { return nil, nil }

func (e endless) locations() Locations {
	b := Stored{Backup: xtra.Backup{State: xtra.BackupWhole}, Where: endlessBackup}
	return Locations{Stores: []Store{&endlessBucket{listed{all: []Stored{b}}, e}}}
}

type stalled <-chan struct{}

func (s stalled) Read([]byte) (int, error) {
	select {
	case <-s:
		return 0, context.Canceled
	case <-time.After(30 * time.Second):
		return 0, errors.New("it was not stopped")
	}
}
