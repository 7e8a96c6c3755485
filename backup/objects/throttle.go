package objects

import (
	"context"
	"io"

	"golang.org/x/time/rate"
)

// maxBurst is the most that a throttled transfer moves without a pause.
const maxBurst = 256 << 10

// Throttled limits all reads from s and writes to s together to bytesPerSecond. It returns s if that is 0.
func Throttled(s Store, bytesPerSecond int64) Store {
	if bytesPerSecond <= 0 {
		return s
	}
	return throttled{s, rate.NewLimiter(rate.Limit(bytesPerSecond), int(min(bytesPerSecond, maxBurst)))}
}

type throttled struct {
	Store
	limit *rate.Limiter
}

func (t throttled) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	in, err := t.Store.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{throttledReader{ctx, in, t.limit}, in}, nil
}

func (t throttled) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	return t.Store.Put(ctx, name, throttledReader{ctx, r, t.limit}, size)
}

type throttledReader struct {
	ctx   context.Context
	r     io.Reader
	limit *rate.Limiter
}

func (t throttledReader) Read(p []byte) (int, error) {
	n, err := t.r.Read(p[:min(len(p), t.limit.Burst())])
	if waited := t.limit.WaitN(t.ctx, n); waited != nil {
		return n, waited
	}
	return n, err
}
