package pending

import (
	"context"
	"log/slog"
	"maps"
	"os"
	"sync"

	"ha/agent/node/mysqld"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/option"
	"ha/mysqlctl/optionfile"
)

// baseline is what the running mysqld was started with.
type baseline struct {
	snapshot
	// Process is empty until the process that was started has been seen.
	Process string `json:"process"`
	// Modified lists the option files that were changed between the start and the snapshot.
	Modified []string `json:"modified,omitempty"`
}

// baselineStore keeps the baseline in a file, because mysqld outlives the agent.
type baselineStore struct {
	server *mysqlctl.Server
	file   string
	log    *slog.Logger

	mu      sync.Mutex
	current baseline
}

func openBaseline(server *mysqlctl.Server, file string, log *slog.Logger) *baselineStore {
	s := &baselineStore{server: server, file: file, log: log}
	s.current, _, _ = statefile.ReadJSON[baseline](statefile.Started.At(file)) // otherwise it is taken from the running server
	for name, value := range s.current.Options {                               // older releases kept prefixes such as skip in the name
		if o := option.New(name, value); o.Name() != name {
			delete(s.current.Options, name)
			s.current.Options[o.Name()] = o.Value()
		}
	}
	return s
}

func (s *baselineStore) saveLocked(b baseline) {
	s.current = b
	if err := statefile.Started.At(s.file).WriteJSON(b); err != nil {
		s.log.Warn("cannot save the options that mysqld was started with", "err", err)
	}
}

// beforeStart records what mysqld is about to be started with.
func (s *baselineStore) beforeStart(ctx context.Context) {
	if s.server.Process.Alive() {
		return
	}
	next, _ := takeSnapshot(ctx, s.server.Config()) // the start reports the same error
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saveLocked(baseline{snapshot: next})
}

// update copies one option, or its absence, into the baseline.
func (s *baselineStore) update(name string, from map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.current
	b.Options = maps.Clone(b.Options)
	delete(b.Options, name)
	if value, named := from[name]; named && b.Options != nil {
		b.Options[name] = value
	}
	s.saveLocked(b)
}

// running returns the baseline of the running mysqld. If its start was not recorded, now becomes the baseline.
func (s *baselineStore) running(now snapshot) (baseline, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch process := s.server.Process.ProcessID(); {
	case process == "":
		return baseline{}, mysqlctl.ErrNotRunning
	case process == s.current.Process:
	case s.current.Process == "" && s.current.Options != nil && s.server.Process.StartedByAgent():
		s.saveLocked(baseline{snapshot: s.current.snapshot, Process: process})
	default:
		s.saveLocked(baseline{snapshot: now, Process: process, Modified: modifiedSinceStart(s.server.Config())})
	}
	return s.current, nil
}

func modifiedSinceStart(c mysqlctl.Config) (paths []string) {
	started, err := os.Stat(c.PidFile)
	if err != nil {
		return nil
	}
	for _, path := range optionfile.Paths(c.DefaultsFile) {
		if info, err := os.Stat(path); err == nil && !info.IsDir() && info.ModTime().After(started.ModTime()) {
			paths = append(paths, path)
		}
	}
	return paths
}

// recording is a mysqld whose starts are recorded.
type recording struct {
	mysqld.Lifecycle
	store *baselineStore
}

func (r recording) Start(ctx context.Context) error {
	r.store.beforeStart(ctx)
	return r.Lifecycle.Start(ctx)
}
