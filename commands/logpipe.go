// This file has the agent's log writer, which drops lines rather than block on a full pipe or a hung journal.

package commands

import (
	"io"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	logBufferLines = 1000            // lines buffered for a slow reader
	logFlush       = 2 * time.Second // how long Close waits for buffered lines
)

// catchSIGPIPE makes a write to a closed stdout or stderr pipe fail instead of killing the process.
// It catches SIGPIPE rather than ignoring it, because hooks and mysqld would inherit an ignored signal.
func catchSIGPIPE() (undo func()) {
	ch := make(chan os.Signal, 1)
	signal.Notify(ch, syscall.SIGPIPE) // the channel need not be read
	return func() { signal.Stop(ch) }
}

// logPipe is a writer that never blocks, so that a full pipe or a hung journal cannot stall
// the agent. Lines that do not fit in the buffer are dropped and counted.
type logPipe struct {
	lines chan []byte
	done  chan struct{} // closed when all lines are written

	mu     sync.Mutex
	closed bool
	lost   int
}

// newLogPipe returns a logPipe that writes to w. Once the buffer has drained, it calls report
// with the number of dropped lines.
func newLogPipe(w io.Writer, report func(lost int)) *logPipe {
	p := &logPipe{lines: make(chan []byte, logBufferLines), done: make(chan struct{})}
	go func() {
		defer close(p.done)
		for line := range p.lines {
			_, _ = w.Write(line)
			if len(p.lines) > 0 {
				continue
			}
			p.mu.Lock()
			lost := p.lost
			p.lost = 0
			p.mu.Unlock()
			if lost > 0 {
				report(lost)
			}
		}
	}()
	return p
}

// Write queues a line. It never fails and never blocks.
func (p *logPipe) Write(line []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return len(line), nil
	}
	select {
	case p.lines <- slices.Clone(line):
	default:
		p.lost++
	}
	return len(line), nil
}

// Close waits up to logFlush for the buffered lines to be written.
func (p *logPipe) Close() {
	p.mu.Lock()
	p.closed = true
	close(p.lines)
	p.mu.Unlock()
	select {
	case <-p.done:
	case <-time.After(logFlush):
	}
}
