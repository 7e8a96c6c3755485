package s3

import (
	"context"
	"fmt"
	"io"
	"time"
)

// stall ends a request whose data do not move: the library waits for a server that is gone
// without a word. A part has 16 MB and more.
const stall = 5 * time.Minute

// moving is the life of a request, which ends when nothing moves.
type moving struct {
	ctx   context.Context
	end   context.CancelCauseFunc
	alarm *time.Timer
}

func whileMoving(ctx context.Context) (context.Context, *moving) {
	m := &moving{}
	m.ctx, m.end = context.WithCancelCause(ctx)
	m.alarm = time.AfterFunc(stall, func() { m.end(fmt.Errorf("nothing moved for %s", stall)) })
	return m.ctx, m
}

func (m *moving) stop() {
	m.alarm.Stop()
	m.end(nil)
}

// because adds why the request was ended. What did not move is not what a person interrupted.
func (m *moving) because(err error) error {
	if cause := context.Cause(m.ctx); err != nil && cause != nil {
		return fmt.Errorf("%w (%v)", cause, err) //nolint:errorlint // see above
	}
	return err
}

func (m *moving) reader(r io.Reader) io.Reader { return movingReader{m, r} }

type movingReader struct {
	*moving
	r io.Reader
}

func (r movingReader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	r.alarm.Reset(stall)
	return n, err
}
