package acks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"ha/internal/fsutil"
)

const (
	// writeTimeout is the timeout for writing a state file without a sync.
	writeTimeout = 100 * time.Millisecond
	// syncTimeout is the timeout for writing a state file with a sync.
	syncTimeout = 2 * time.Second
)

// stateFile is a small file that keeps a value across agent restarts. The value is cached and writes time
// out, so that acknowledging can still be passed to mysqld when the agent's disk hangs.
type stateFile struct {
	path    string
	durable bool // the file is synced when it is written

	disk sync.Mutex // held while the file is changed

	mu      sync.Mutex
	value   stateValue
	stored  bool // the file matches value
	pending int  // number of writes that have not finished
}

type stateValue struct {
	present bool
	text    string
}

func readStateFile(path string, durable bool) (*stateFile, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return &stateFile{path: path, durable: durable, stored: true, value: stateValue{err == nil, strings.TrimSpace(string(text))}}, nil
}

func (n *stateFile) get() stateValue {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.value
}

func (n *stateFile) present() bool { return n.get().present }

func (n *stateFile) text() string { return n.get().text }

func (n *stateFile) set(text string) error { return n.change(stateValue{true, text}) }

func (n *stateFile) clear() error { return n.change(stateValue{}) }

// rewrite writes the file although its value has not changed.
func (n *stateFile) rewrite() error {
	n.mu.Lock()
	n.pending++
	n.mu.Unlock()
	return n.store()
}

func (n *stateFile) change(v stateValue) error {
	n.mu.Lock()
	if n.value == v && (n.stored || n.pending > 0) {
		defer n.mu.Unlock()
		if n.stored {
			return nil
		}
		return n.timeoutError()
	}
	n.value, n.stored = v, false
	n.pending++
	n.mu.Unlock()
	done := make(chan error, 1)
	go func() { done <- n.store() }()
	timeout := writeTimeout
	if n.durable && v.present {
		timeout = syncTimeout
	}
	select {
	case err := <-done:
		return err
	case <-time.After(timeout):
		return n.timeoutError()
	}
}

func (n *stateFile) timeoutError() error {
	return fmt.Errorf("write %s: the disk is not responding", n.path)
}

// store writes the cached value to the file, or removes the file if the value was cleared.
func (n *stateFile) store() (err error) {
	n.disk.Lock()
	defer n.disk.Unlock()
	v := n.get()
	switch err = os.MkdirAll(filepath.Dir(n.path), 0o750); {
	case err != nil:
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
