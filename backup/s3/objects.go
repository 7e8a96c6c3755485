package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/minio/minio-go/v7"

	"ha/backup/objects"
	"ha/internal/wait"
)

// Objects returns the objects below the store's prefix.
func (s *Store) Objects() objects.Store { return bucket{s} }

type bucket struct{ s *Store }

func (b bucket) String() string { return b.s.String() }

func (b bucket) List(ctx context.Context, dir string) ([]objects.Info, error) {
	if dir != "" {
		dir += "/"
	}
	all, err := b.s.list(ctx, dir)
	out := make([]objects.Info, len(all))
	for i, o := range all {
		out[i] = objects.Info{Name: o.name, Size: o.size, At: o.at}
	}
	return out, err
}

func (b bucket) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	return b.s.put(ctx, name, r, size, nil)
}

func (b bucket) Delete(ctx context.Context, name string) error { return b.s.remove(ctx, name) }

func (b bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := b.s.checkCredentials(ctx); err != nil {
		return nil, err
	}
	d := &download{ctx: ctx, s: b.s, name: name}
	if err := d.connect(); err != nil {
		return nil, err
	}
	return d, nil
}

// download reads an object. If the connection breaks or stalls, it continues at the offset that it has reached.
type download struct {
	ctx    context.Context
	s      *Store
	name   string
	etag   string // identifies the version that the download began with
	size   int64
	offset int64
	body   io.ReadCloser // nil between connections
	watch  *wait.Watchdog
}

func (d *download) connect() error {
	var opts minio.GetObjectOptions
	if d.offset > 0 {
		if err := opts.SetRange(d.offset, 0); err != nil {
			return err
		}
	}
	ctx, watch := withWatchdog(d.ctx)
	body, info, _, err := minio.Core{Client: d.s.client}.GetObject(ctx, d.s.bucket, d.s.prefix+d.name, opts)
	if err == nil && d.offset > 0 && info.ETag != d.etag {
		err = errors.Join(fmt.Errorf("%s was replaced during the download", d.name), body.Close())
	}
	if err != nil {
		defer watch.Cancel(nil)
		if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
			return &fs.PathError{Op: "open", Path: d.s.where(d.name), Err: fs.ErrNotExist}
		}
		return d.s.failed("read", watch.Because(err))
	}
	if d.offset == 0 {
		d.etag, d.size = info.ETag, info.Size
	}
	d.body, d.watch = body, watch
	return nil
}

func (d *download) Read(p []byte) (n int, err error) {
	for try := range tries {
		if d.offset == d.size {
			return 0, io.EOF
		}
		if d.body == nil {
			if err := wait.For(d.ctx, wait.Backoff(try, time.Second, time.Minute)); err != nil {
				return 0, err
			}
			if err = d.connect(); err != nil {
				continue
			}
		}
		n, err = d.watch.Reader(d.body).Read(p)
		d.offset += int64(n)
		if err == nil || errors.Is(err, io.EOF) && d.size < 0 { // the server did not state the size
			return n, err
		}
		err = d.s.failed("read", d.watch.Because(err))
		_ = d.Close()
		if n > 0 {
			return n, nil
		}
	}
	return 0, err
}

func (d *download) Close() error {
	if d.body == nil {
		return nil
	}
	err := d.body.Close()
	d.watch.Cancel(nil)
	d.body = nil
	return err
}
