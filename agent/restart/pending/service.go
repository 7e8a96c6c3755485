// Package pending detects changes of my.cnf, mysql.options and the mysqld binary that take effect at the next restart.
// It compares what mysqld was started with (baseline.go) with what it would be started with now (snapshot.go), and
// service.go reports the difference. It restarts nothing.
package pending

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/agent/node/mysqld"
	"ha/api"
	"ha/internal/coded"
	"ha/internal/coded/codes"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

const (
	checkInterval = 5 * time.Second
	// checkTimeout limits one comparison, including the validation by mysqld.
	checkTimeout = 30 * time.Second
	// revalidateAfter is how long a rejection is believed. It may end without an edit, when a plugin is installed.
	revalidateAfter = time.Minute
	// maxChanges is how many changes are listed, so that reports and the replicated state stay small.
	maxChanges = 12
)

type service struct {
	env    *component.Env
	server *mysqlctl.Server
	store  *baselineStore

	installed atomic.Pointer[installed]
	found     atomic.Pointer[finding]
	verdict   verdict // only check uses it
}

// verdict is the result of validating the files with a fingerprint, while one mysqld process ran.
type verdict struct {
	fingerprint string
	exited      <-chan struct{}
	at          time.Time
	err         error
}

// installed is what the files with a given fingerprint would start.
type installed struct {
	snapshot
	version, fingerprint string
	overridden           [][2]string // see [mysqlctl.StartOptions.Overridden]
}

// finding is a problem that lasts at most as long as one mysqld process.
type finding struct {
	exited  <-chan struct{}
	problem raftfsm.Problem
}

// Component reports a pending restart.
type Component interface {
	component.Component
	// Applied records that the running mysqld has been given an option's configured value. Comparing the two would
	// not always show that, because mysqld rounds and rewrites values.
	Applied(ctx context.Context, name string)
}

// Attach returns the component, and md wrapped so that the component learns of each start. server is the real server
// behind md.
func Attach(env *component.Env, md *mysqld.Server, server *mysqlctl.Server) (Component, *mysqld.Server) {
	file := filepath.Join(env.Config.RuntimeDir, "started-"+string(env.ID)+".json")
	s := &service{env: env, server: server, store: openBaseline(server, file, env.Log)}
	wrapped := *md
	wrapped.Lifecycle = recording{md.Lifecycle, s.store}
	return s, &wrapped
}

func (s *service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+api.PathNextStart, rpc.Get(s.validated))
}

func (s *service) Run(ctx context.Context) error {
	component.RunBounded(ctx, func(ctx context.Context) {
		for pause := time.Second; wait.Idle(ctx, pause) == nil; {
			if s.env.MysqldRuns() {
				s.check(ctx)
				pause = checkInterval
			}
		}
	})
	return nil
}

func (s *service) Applied(ctx context.Context, name string) {
	if next, err := s.readInstalled(ctx); err == nil {
		s.store.update(name, next.Options)
	}
}

func (s *service) Problems() []raftfsm.Problem {
	f := s.found.Load()
	if f == nil {
		return nil
	}
	select {
	case <-f.exited:
		return nil
	default:
		return []raftfsm.Problem{f.problem}
	}
}

func (s *service) check(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	exited := s.server.Process.Exited()
	next, err := s.compare(ctx, s.env.LastReport().Version)
	if err == nil && len(next.Changes) > 0 {
		err = s.validateOnce(ctx)
	}
	switch {
	case errors.Is(err, mysqlctl.ErrInvalidConfig) && ctx.Err() == nil:
		s.found.Store(&finding{exited, raftfsm.Problem{Code: coded.CodeMysqldConfig, Text: "the next start would fail: " + err.Error()}})
	case err != nil:
		s.env.Log.Debug("cannot check for a pending restart", "err", err)
	case len(next.Changes) > 0:
		s.found.Store(&finding{exited, raftfsm.Problem{Code: coded.CodeRestartPending, Text: "a restart is pending: " + next.Changes.String()}})
	default:
		s.found.Store(nil)
	}
}

// validateOnce has mysqld check its options, unless it has given its verdict on the same files before.
func (s *service) validateOnce(ctx context.Context) error {
	files, exited := s.installed.Load().fingerprint, s.server.Process.Exited()
	if last := s.verdict; last.fingerprint == files && last.exited == exited && (last.err == nil || time.Since(last.at) < revalidateAfter) {
		return last.err
	}
	err := s.server.Options.ValidateConfig(ctx)
	if ctx.Err() == nil && (err == nil || errors.Is(err, mysqlctl.ErrInvalidConfig)) {
		s.verdict = verdict{files, exited, time.Now(), err}
	}
	return err
}

// validated returns the pending changes, provided that the installed binary accepts its configuration.
func (s *service) validated(ctx context.Context) (api.NextStart, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	err := s.server.Options.ValidateConfig(ctx)
	if errors.Is(err, mysqlctl.ErrInvalidConfig) {
		return api.NextStart{}, coded.Refused(coded.CodeMysqldConfig, "%w", err).WithHint("%s", codes.Do(coded.CodeMysqldConfig, s.env.Config.Name))
	}
	if err != nil {
		return api.NextStart{}, coded.Failed("cannot check mysqld's configuration: %w", err)
	}
	return s.compare(ctx, s.env.LastReport().Version)
}

var versionNumber = regexp.MustCompile(`^[\d.]+`)

// readInstalled runs mysqld only if a file has changed since the last call.
func (s *service) readInstalled(ctx context.Context) (*installed, error) {
	c := s.server.Config()
	files := fingerprint(c)
	if last := s.installed.Load(); last != nil && last.fingerprint == files {
		return last, nil
	}
	version, err := mysqlctl.InstalledVersion(ctx, c.Mysqld)
	if err != nil {
		return nil, err
	}
	next, err := takeSnapshot(ctx, c)
	if err != nil {
		return nil, err
	}
	overridden, _ := s.server.Options.Overridden(ctx) // they only add a remark
	now := &installed{next, versionNumber.FindString(version), files, overridden}
	s.installed.Store(now)
	return now, nil
}

// compare returns how the next start differs from the running server, which has the given version.
func (s *service) compare(ctx context.Context, version string) (api.NextStart, error) {
	next, err := s.readInstalled(ctx)
	if err != nil {
		return api.NextStart{}, fmt.Errorf("%w: %w", mysqlctl.ErrInvalidConfig, err)
	}
	old, err := s.store.running(next.snapshot)
	if err != nil {
		return api.NextStart{}, err
	}
	var changes api.Changes
	if version = versionNumber.FindString(version); version != "" && version != next.version {
		changes = append(changes, api.Change{Name: "mysqld", From: version, To: next.version})
	} else if old.Binary != next.Binary {
		changes = append(changes, api.Change{Name: "mysqld", From: old.Binary, To: next.Binary})
	}
	for _, path := range old.Modified {
		changes = append(changes, api.Change{Name: path, From: "(not recorded)", To: "(modified since mysqld started)"})
	}
	for _, change := range s.unapplied(ctx, old.Options, next.Options) {
		change.To += s.overriddenBy(change.Name, next)
		changes = append(changes, change)
	}
	if more := len(changes) - maxChanges; more > 1 {
		changes = append(changes[:maxChanges], api.Change{Name: fmt.Sprint(more, " more options"), From: "...", To: "..."})
	}
	return api.NextStart{Process: old.Process, Version: next.version, Changes: changes}, nil
}

// unapplied returns the changed options, except those whose new value the server has already, as after SET GLOBAL.
func (s *service) unapplied(ctx context.Context, old, next map[string]string) (changes api.Changes) {
	names := changedOptions(old, next)
	if len(names) == 0 {
		return nil
	}
	live, _ := s.server.Monitor.KnownGlobals(ctx, names...) // without them, every change counts
	for _, name := range names {
		if !agree(name, live, next) {
			changes = append(changes, describeOption(name, old, next))
		}
	}
	return changes
}

// overriddenBy returns a remark if a restart would not give an option its configured value, or "".
func (s *service) overriddenBy(name string, next *installed) string {
	if slices.ContainsFunc(next.overridden, func(o [2]string) bool { return strings.HasPrefix(o[0], name+"=") }) {
		return " (but ha overrides it)"
	}
	text, _ := os.ReadFile(filepath.Join(s.server.Config().DataDir, datadir.PersistedFile))
	persisted, _ := datadir.ParsePersisted(text)
	if value, found := datadir.PersistedValue(persisted, name); found && !agree(name, map[string]string{name: value}, next.Options) {
		return " (but SET PERSIST overrides it)"
	}
	return ""
}
