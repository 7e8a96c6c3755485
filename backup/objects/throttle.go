package objects

import (
	"context"
	"io"

	"ha/api/stream"
)

// maxBurst is the most that a throttled transfer moves without a pause.
const maxBurst = 256 << 10

// Throttled limits all reads from s and writes to s together to bytesPerSecond. It returns s if that is 0.
func Throttled(s Store, bytesPerSecond int64) Store {
	if bytesPerSecond <= 0 {
		return s
	}
	return throttled{s, &stream.Pace{Limit: bytesPerSecond}}
}

type throttled struct {
	Store
	pace *stream.Pace
}

func (t throttled) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	in, err := t.Store.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{throttledReader{ctx, in, t.pace}, in}, nil
}

func (t throttled) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	return t.Store.Put(ctx, name, throttledReader{ctx, r, t.pace}, size)
}

type throttledReader struct {
	ctx  context.Context
	r    io.Reader
	pace *stream.Pace
}

func (t throttledReader) Read(p []byte) (int, error) {
	n, err := t.r.Read(p[:min(int64(len(p)), t.pace.Limit, maxBurst)])
	if waited := t.pace.Wait(t.ctx, n); waited != nil {
		return n, waited
	}
	return n, err
}
