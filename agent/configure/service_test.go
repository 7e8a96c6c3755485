package configure

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"ha/agent/component"
	"ha/agent/node/mysqld"
	"ha/config"
	"ha/config/host"
	"ha/config/settings"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/mysqlctl/option"
	"ha/raftfsm"
)

type fixedCluster struct {
	component.Cluster
	state raftfsm.State
}

func (c fixedCluster) CachedState() raftfsm.State { return c.state }

func withSecret(dir, secret string) *Service {
	env := &component.Env{Config: &config.Config{DataDir: dir}, Log: slog.New(slog.DiscardHandler)}
	return New(env, func() wire.Secrets { return wire.Secrets{Uses: secret} })
}

// publish makes a change of old the cluster's settings.
func publish(svc *Service, old settings.Section, key, value string) settings.Section {
	next, _ := old.With(map[string]string{key: value}, svc.secrets())
	text, _ := next.Encode()
	svc.Cluster = fixedCluster{state: raftfsm.State{Cluster: "c", SharedRecords: []raftfsm.SharedRecord{{Key: settings.Key(settings.Hosts), Text: text}}}}
	svc.refresh()
	return next
}

func TestRestartKeepsSettings(t *testing.T) {
	dir := t.TempDir()
	svc := withSecret(dir, "one")
	first := publish(svc, settings.Section{}, "notify.name", "shop")
	replayed := svc.Cluster
	publish(svc, first, config.WebhookKey, "https://example.com")
	for secret, usable := range map[string]bool{"one": true, "two": false} {
		svc := withSecret(dir, secret)
		svc.Cluster = replayed
		svc.refresh()
		if c, _ := svc.Effective(); c.Notify.Name != "shop" || c.Notify.HasWebhook() != usable || (len(svc.Problems()) == 0) != usable {
			t.Errorf("secret %s: %+v, %v", secret, c.Notify, svc.Problems())
		}
	}
}

// failingStarts fails a number of times.
type failingStarts struct {
	mysqld.Lifecycle
	left    int
	message string
}

func (f *failingStarts) Start(context.Context) error {
	if f.left--; f.left >= 0 {
		return fmt.Errorf("%w: %s", mysqlctl.ErrExited, f.message)
	}
	return nil
}

func TestStartFallsBack(t *testing.T) {
	const name = "key_buffer_size"
	set := func(value string) option.Set { return option.Set{name: option.New(name, value)} }
	for _, c := range []struct {
		wanted        string
		failures      int
		started, next string
	}{
		{"3M", 0, "3M", "3M"}, {"3M", 1, "2M", "2M"}, {"3M", 2, "1M", "1M"},
		{"3M", 4, "2M", "3M"},   // the options were not the cause
		{"900T", 0, "2M", "2M"}, // set while this host was down
	} {
		svc := withSecret(t.TempDir(), "one")
		if err := (host.ClusterOptions{Next: set("2M"), Live: set("2M"), Started: set("1M")}).Write(svc.Config); err != nil {
			t.Fatal(err)
		}
		publish(svc, settings.Section{}, config.OptionPrefix+name, c.wanted)
		md := svc.Attach(&mysqld.Server{Lifecycle: &failingStarts{left: c.failures}}, nil, nil)
		for range c.failures + 1 {
			_ = md.Start(t.Context())
		}
		got := host.ReadClusterOptions(svc.Config)
		if got.Started.Text(name) != c.started || svc.NextOptions().Text(name) != c.next || (len(svc.Problems()) == 0) != (c.next == c.wanted) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

// Data that have the named zone start with it, because clients can write at once. Others get the remaining options, and
// the zone stays wanted.
func TestStartDefersNamedZoneOnlyAfterAFailure(t *testing.T) {
	const zone = "Europe/Berlin"
	for failures := range 2 {
		svc := withSecret(t.TempDir(), "one")
		publish(svc, publish(svc, settings.Section{}, config.OptionPrefix+zoneOption, zone), config.OptionPrefix+"back_log", "77")
		md := svc.Attach(&mysqld.Server{Lifecycle: &failingStarts{left: failures, message: "unknown default time zone"}}, nil, nil)
		for range failures + 1 {
			_ = md.Start(t.Context())
		}
		got, deferred := host.ReadClusterOptions(svc.Config), failures > 0
		if got.Started.Has(zoneOption) == deferred || !got.Started.Has("back_log") || got.Next.Text(zoneOption) != zone || (len(svc.Problems()) > 0) != deferred {
			t.Errorf("after %d failures: %+v", failures, got)
		}
	}
}

// Applying the same file again must not hide that mysqld cannot start with it.
func TestFailedStartLastsUntilOptionsChange(t *testing.T) {
	const key = config.OptionPrefix + "back_log"
	for value, rejected := range map[string]bool{"77": true, "78": false, "": false} {
		svc := withSecret(t.TempDir(), "one")
		first := publish(svc, settings.Section{}, key, "77")
		md := svc.Attach(&mysqld.Server{Lifecycle: &failingStarts{left: 1}}, nil, nil)
		for range 2 {
			_ = md.Start(t.Context())
		}
		publish(svc, first, key, value)
		if err := svc.mysqld.Load().accept(mysqlctl.CheckMemory); err != nil || (len(svc.Problems()) > 0) != rejected {
			t.Errorf("%q: %v, %v", value, svc.Problems(), err)
		}
	}
}
