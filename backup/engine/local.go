package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"ha/xtra"
)

// sizeEvery is how often the size of a local copy is measured.
const sizeEvery = time.Second

// Copy copies the server into dir, which must not exist, and prepares the copy as Fetch does. While the tool reads
// the server, Copy calls progress with the bytes copied so far, and with whether the tool has recently used the CPU or
// the disk. The caller must remove dir and dir+".tool" after a crash, and dir after an error.
func (s Source) Copy(ctx context.Context, e Engine, dir string, progress func(done int64, busy bool)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	temporary := dir + ".tool"
	defer os.RemoveAll(temporary)
	if err := errors.Join(os.Mkdir(temporary, 0o700), os.Mkdir(dir, 0o750)); err != nil {
		return err
	}
	r, err := s.read(ctx, cancel, e, temporary, nil, "--target-dir="+dir, fmt.Sprintf("--parallel=%d", threads))
	if err != nil {
		return err
	}
	done := r.result(ctx)
	tick := time.NewTicker(sizeEvery)
	defer tick.Stop()
	activity := work{pid: r.cmd.Process.Pid, every: pollEvery}
	for {
		select {
		case <-tick.C:
			progress(xtra.DiskUsage(dir), activity.progressed())
		case end := <-done:
			if end.err != nil {
				return end.err
			}
			_, err := e.finish(ctx, dir, end.executed)
			return err
		}
	}
}
