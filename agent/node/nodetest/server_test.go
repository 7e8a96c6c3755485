package nodetest

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ha/internal/wire/wiretest"
	"ha/mysqlctl"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t)
		must(t, s.Start(t.Context()))
		s.Set(func(s *State) {
			s.Fail["Poison"], s.Hang["Fence"], s.After["OpenWrites"] = errors.ErrUnsupported, true, (*State).Die
		})
		if err := s.Poison(t.Context()); !errors.Is(err, errors.ErrUnsupported) {
			t.Errorf("a failing statement returned %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.Fence(ctx); !errors.Is(err, mysqlctl.ErrNotFenced) || ctx.Err() == nil {
			t.Errorf("a hanging statement returned %v", err)
		}
		killed := make(chan struct{})
		close(killed)
		if err := s.ForAgent(killed).Kill(t.Context()); err == nil || !s.Alive() {
			t.Errorf("a killed agent could kill the server: %v", err)
		}
		must(t, s.OpenWrites(t.Context()))
		if got, want := s.Effects(), "Start Fence-ended OpenWrites"; got != want || s.Alive() {
			t.Errorf("effects %q, want %q; alive: %v", got, want, s.Alive())
		}
	})
}

// A commit returns only when a replica has it. One that no replica has can be truncated after a crash.
func TestSemiSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, net := t.Context(), wiretest.New()
		g := NewGroup(t, net)
		defer g.Close()
		primary, replica := g.Server(t.TempDir(), "10.0.0.1"), g.Server(t.TempDir(), "10.0.0.2")
		must(t, errors.Join(primary.Initialize(ctx), primary.Start(ctx), replica.Initialize(ctx), replica.Start(ctx)))
		must(t, errors.Join(primary.OpenWrites(ctx), primary.EnsureReplicationAccount(ctx, "r", "secret"), primary.ConfigureSource(ctx, 1)))
		must(t, replica.Follow(ctx, mysqlctl.Source{Host: "10.0.0.1", User: "r", Password: "secret"}, true))
		_, err := primary.Insert(ctx, "acknowledged")
		must(t, err)
		acked := replica.CurrentPosition().All()
		if executed := primary.CurrentPosition().Executed; !acked.Equal(executed) {
			t.Fatalf("the replica has %s of %s", acked, executed)
		}

		net.Isolate("10.0.0.2")
		limited, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		key, err := primary.Insert(limited, "not acknowledged")
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("a commit without a replica returned %v", err)
		}
		primary.Crash()
		if cut, err := primary.TruncateBinlog(ctx, acked); err != nil || cut.Removed.String() != key {
			t.Errorf("truncated %s, want %s: %v", cut.Removed, key, err)
		}
	})
}
