package secrets

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/component"
	"ha/api"
	"ha/config"
	"ha/config/settings"
	"ha/internal/wire"
	"ha/raftfsm"
)

// follower is a cluster whose changes reach this host late.
type follower struct {
	component.Cluster
	text    atomic.Value
	written func(text string)
}

func (f *follower) CachedState() raftfsm.State {
	return raftfsm.State{SharedRecords: []raftfsm.SharedRecord{{Key: settings.Key(settings.Hosts), Text: f.text.Load().(string)}}}
}

func (f *follower) WriteSharedRecord(_ context.Context, _ string, change func(string) (string, error)) error {
	text, err := change(f.text.Load().(string))
	f.written(text)
	return err
}

func TestResealWaitsForThisHost(t *testing.T) {
	for name, c := range map[string]struct {
		sealedWith           string
		applied, saved, want time.Duration
	}{
		"late state":               {"old", time.Second, 0, time.Second},
		"late file":                {"old", time.Second, 2 * time.Second, 2 * time.Second},
		"file cannot be saved":     {"old", time.Second, time.Hour, arrivalTimeout},
		"credentials already lost": {"other", time.Hour, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir, cluster := t.TempDir(), &follower{}
			save := func(text string) {
				if err := (settings.Copy{Section: settings.Decode(text)}).Write(dir); err != nil {
					t.Error(err)
				}
			}
			section, _ := settings.Section{}.With(map[string]string{config.WebhookKey: "https://example.com"}, wire.Secrets{Uses: c.sealedWith})
			text, _ := section.Encode()
			save(text)
			cluster.text.Store(text)
			cluster.written = func(text string) {
				time.AfterFunc(c.applied, func() { cluster.text.Store(text) })
				time.AfterFunc(c.saved, func() { save(text) })
			}
			s := &Service{Env: &component.Env{Config: &config.Config{DataDir: dir}, Cluster: cluster}, now: wire.Secrets{Uses: "new", Last: "old"}}

			began := time.Now()
			err := s.reseal(t.Context(), api.SecretEnd, wire.Secrets{Uses: "new"})
			if took := time.Since(began).Truncate(time.Second); took != c.want || (err != nil) != (c.want == arrivalTimeout) {
				t.Errorf("%s: %v after %v, want an answer after %v", name, err, took, c.want)
			}
		})
	}
}

// leaderless is a cluster that never commits a change.
type leaderless struct{ follower }

func (*leaderless) WriteSharedRecord(ctx context.Context, _ string, _ func(string) (string, error)) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestResealGivesUpWithoutACoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		cluster := &leaderless{}
		cluster.text.Store("{}")
		s := &Service{Env: &component.Env{Cluster: cluster}}

		began := time.Now()
		err := s.reseal(ctx, api.SecretEnd, wire.Secrets{Uses: "new"})
		if took := time.Since(began); err == nil || took != arrivalTimeout {
			t.Errorf("%v after %v, want an error after %v", err, took, arrivalTimeout)
		}
	})
}
