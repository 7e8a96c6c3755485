package acks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"ha/internal/fsutil"
)

const (
	// writeTimeout is the timeout for writing a note without a sync.
	writeTimeout = 100 * time.Millisecond
	// syncTimeout is the timeout for writing a note with a sync.
	syncTimeout = 2 * time.Second
)

// note is a fact that the next agent must know, kept as a small file beside the log. Its value
// is in memory, and a change waits for the disk for a bounded time only: mysqld must be able
// to take over when that disk hangs.
type note struct {
	path    string
	durable bool // the file is synced when it is written

	disk sync.Mutex // held while the file is changed

	mu      sync.Mutex
	value   noteValue
	stored  bool // the file matches value
	pending int  // changes that have not returned
}

type noteValue struct {
	present bool
	text    string
}

func readNote(path string, durable bool) (*note, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return &note{path: path, durable: durable, stored: true, value: noteValue{err == nil, strings.TrimSpace(string(text))}}, nil
}

func (n *note) get() noteValue {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.value
}

func (n *note) present() bool { return n.get().present }

func (n *note) text() string { return n.get().text }

func (n *note) set(text string) error { return n.change(noteValue{true, text}) }

func (n *note) clear() error { return n.change(noteValue{}) }

func (n *note) change(v noteValue) error {
	n.mu.Lock()
	if n.value == v && (n.stored || n.pending > 0) {
		defer n.mu.Unlock()
		if n.stored {
			return nil
		}
		return n.slow()
	}
	n.value, n.stored = v, false
	n.pending++
	n.mu.Unlock()
	done := make(chan error, 1)
	go func() { done <- n.store() }()
	bound := writeTimeout
	if n.durable && v.present {
		bound = syncTimeout
	}
	select {
	case err := <-done:
		return err
	case <-time.After(bound):
		return n.slow()
	}
}

func (n *note) slow() error { return fmt.Errorf("write %s: the disk does not answer", n.path) }

// store writes the latest value.
func (n *note) store() (err error) {
	n.disk.Lock()
	defer n.disk.Unlock()
	v := n.get()
	switch {
	case !v.present:
		if err = os.Remove(n.path); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	case n.durable:
		err = fsutil.ReplaceDurably(n.path, []byte(v.text), 0o644)
	default:
		err = fsutil.Replace(n.path, []byte(v.text), 0o644)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pending--
	n.stored = err == nil && n.value == v
	return err
}
