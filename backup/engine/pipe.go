package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"ha/internal/platform"
	"ha/xtra"
)

const (
	// blockSize is how much of a stream is passed between a tool and the agent at once. With a pipe's default
	// of 64 kB, switching between the processes takes more CPU time than the copy.
	blockSize = 1 << 20
	// throttledBlockSize keeps the pauses of a throttled copy short.
	throttledBlockSize = 32 << 10
)

// largePipe returns a pipe that holds a whole block, if the system allows that.
func largePipe() (r, w *os.File, err error) {
	if r, w, err = os.Pipe(); err == nil {
		platform.GrowPipe(w, blockSize)
	}
	return r, w, err
}

// readBlocks returns a pipe's data in blocks of at most size bytes. A block is valid until the next one is received.
// The channel is closed at the end of the data, or when ctx is done. fail is called first if a read fails.
func readBlocks(ctx context.Context, fail context.CancelCauseFunc, pipe *os.File, size int) <-chan []byte {
	blocks := make(chan []byte)
	go func() {
		defer close(blocks)
		defer context.AfterFunc(ctx, func() { _ = pipe.Close() })()
		for buf, next := make([]byte, size), make([]byte, size); ; buf, next = next, buf {
			n, err := pipe.Read(buf)
			if err != nil {
				if !errors.Is(err, io.EOF) {
					fail(fmt.Errorf("read the copy tool's output: %w", err))
				}
				return
			}
			select {
			case blocks <- buf[:n]:
			case <-ctx.Done():
				return
			}
		}
	}()
	return blocks
}

// streamSum describes the data written to it. The donor and the recipient compare their results.
type streamSum interface {
	io.Writer
	Sum() xtra.Sum
}

// newStreamSum returns the size and SHA-256 of a stream, or only its size if the tools verify the contents.
func (e Engine) newStreamSum() streamSum {
	if e.checksStream {
		return new(byteCount)
	}
	return new(xtra.Digest)
}

type byteCount int64

func (c *byteCount) Write(p []byte) (int, error) {
	*c += byteCount(len(p))
	return len(p), nil
}

func (c *byteCount) Sum() xtra.Sum { return xtra.Sum{Bytes: int64(*c)} }
