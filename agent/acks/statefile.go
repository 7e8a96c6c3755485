package acks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"ha/internal/statefile"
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
	path statefile.Path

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

var serverUUID = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)

// readStateFiles reads the state of the log in dir.
func (s *Server) readStateFiles(dir string) error {
	ownerPath := statefile.LogOwner.In(dir)
	owner, _, err := ownerPath.Read()
	if err != nil && !errors.Is(err, statefile.ErrDamaged) {
		return err
	}
	if !serverUUID.MatchString(owner) { // the log must not pass for another server's: see checkOwner
		owner = ""
	}
	s.owner = newStateFile(ownerPath, owner, owner != "")

	sourcePath := statefile.LogSource.In(dir)
	source, found, _ := sourcePath.Read() // without a source, the agent does not resume
	s.source = newStateFile(sourcePath, source, found)

	s.lost = readLost(dir)
	s.unsynced = readMark(statefile.Unsynced.In(dir))
	s.probe.passed = readMark(statefile.Probed.In(dir))
	s.probe.refused = readMark(statefile.ProbeRefused.In(dir))
	return nil
}

func readMark(path statefile.Path) *stateFile {
	note, marked := path.Mark()
	return newStateFile(path, note, marked)
}

func newStateFile(path statefile.Path, text string, present bool) *stateFile {
	return &stateFile{path: path, stored: true, value: stateValue{present, text}}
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
	n.value = v
	n.stored = false
	n.pending++
	n.mu.Unlock()
	done := make(chan error, 1)
	go func() { done <- n.store() }()
	timeout := writeTimeout
	if n.path.Durable() && v.present {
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
	switch err = os.MkdirAll(filepath.Dir(n.path.String()), 0o750); {
	case err != nil:
	case !v.present:
		if err = os.Remove(n.path.String()); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	default:
		err = n.path.Write([]byte(v.text))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pending--
	n.stored = err == nil && n.value == v
	return err
}
