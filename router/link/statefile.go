package link

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"

	"ha/internal/statefile"
	"ha/internal/wait"
)

// stateFile stores what a router has learned. It writes in the background, so that a slow disk delays no switchover.
type stateFile struct {
	path    string // empty if nothing is stored
	seeds   []string
	log     *slog.Logger
	latest  atomic.Pointer[knowledge]
	changed chan struct{}
}

type storedState struct {
	Seeds []string `json:"seeds"`
	knowledge
}

func newStateFile(path string, seeds []string, log *slog.Logger) *stateFile {
	return &stateFile{path: path, seeds: seeds, log: log, changed: make(chan struct{}, 1)}
}

// load returns the stored knowledge, or none if the file is damaged or the router has been pointed at other agents.
func (f *stateFile) load() knowledge {
	s, found, err := statefile.ReadJSON[storedState](statefile.Router.At(f.path))
	if !found {
		return knowledge{}
	}
	known := s.Seeds
	for _, m := range s.Cluster.Members {
		known = append(known, m.Agent)
	}
	if err == nil && !slices.ContainsFunc(f.seeds, func(addr string) bool { return slices.Contains(known, addr) }) {
		err = errors.New("it lists none of the configured agents")
	}
	if err != nil {
		f.log.Warn("ignoring the state file", "file", f.path, "err", err)
		return knowledge{}
	}
	return s.knowledge
}

// save has k written if it has changed.
func (f *stateFile) save(k knowledge) {
	if f.path == "" || k.Cluster.ID == "" || reflect.DeepEqual(&k, f.latest.Load()) {
		return
	}
	k.Servers = maps.Clone(k.Servers)
	f.latest.Store(&k)
	wait.Signal(f.changed)
}

func (f *stateFile) run(ctx context.Context) {
	var written *knowledge
	for stopping := false; !stopping; {
		select {
		case <-ctx.Done():
			stopping = true
		case <-f.changed:
			wait.Sleep(ctx, wait.Beat) // one write for all steps of a switchover
		}
		if k := f.latest.Load(); k != written {
			written = k
			text, err := json.Marshal(storedState{f.seeds, *k})
			if err == nil {
				err = statefile.Router.At(f.path).Write(append(text, '\n'))
			}
			if err != nil {
				f.log.Warn("cannot write the state file, so the next start needs a configured agent", "file", f.path, "err", err)
			}
		}
	}
}
