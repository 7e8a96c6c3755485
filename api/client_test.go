package api_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/porttest"
	"ha/internal/wire"
)

func identity(t *testing.T, secret string) *wire.Identity {
	t.Helper()
	id, err := wire.NewIdentity(wire.DeriveKeys(secret), "test")
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// agentAt serves h as an agent would and returns its address.
func agentAt(t *testing.T, secret string, h http.HandlerFunc) string {
	t.Helper()
	srv, err := wire.Listen(t.Context(), "127.0.0.1:0", identity(t, secret), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = srv.Serve(h) }()
	t.Cleanup(func() { srv.Close() })
	return srv.Addr().String()
}

// closedPort returns an address that refuses connections.
func closedPort(t *testing.T) string {
	t.Helper()
	return porttest.Address(t, "127.0.0.1")
}

// unresponsivePort accepts connections but never responds, like a frozen agent.
func unresponsivePort(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

func answers(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { api.WriteJSON(w, api.Ping{Name: name}) }
}

func TestClientGet(t *testing.T) {
	good := agentAt(t, "one", answers("n1"))
	foreign := agentAt(t, "two", answers("n9"))
	refuses := agentAt(t, "one", func(w http.ResponseWriter, _ *http.Request) {
		api.WriteError(w, coded.Refused("HA-ERRANT", "n2 is errant").WithHint("rebuild it"))
	})
	closed, deaf := closedPort(t), unresponsivePort(t)
	for _, tt := range []struct {
		name  string
		addrs []string
		code  int
		text  []string
	}{
		{"the first answers", []string{good}, 0, nil},
		{"the first is down", []string{closed, good}, 0, nil},
		{"the first is frozen", []string{deaf, good}, 0, nil},
		{"the first is another cluster's", []string{foreign, good}, 0, nil},
		{"the first refuses, another answers", []string{refuses, good}, 0, nil},
		{"all are down", []string{closed, deaf}, coded.ExitUnreachable, []string{closed + ": connection refused", deaf + ": no answer in time"}},
		{"only another cluster answers", []string{closed, foreign}, coded.ExitRefused, []string{foreign + ": the agent has a different secret"}},
		{"an agent refuses", []string{closed, refuses}, coded.ExitRefused, []string{"n2 is errant"}},
		{"no address is known", nil, coded.ExitUnreachable, []string{"no agent address"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := api.Client{HTTP: wire.HTTPClient(identity(t, "one")), Addrs: tt.addrs}
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond) // less than the handshake timeout
			defer cancel()
			var p api.Ping
			from, err := c.Get(ctx, api.PathPing, &p)
			if coded.ExitCode(err) != tt.code {
				t.Fatalf("%v: exit code %d, want %d", err, coded.ExitCode(err), tt.code)
			}
			if tt.code == 0 && (p.Name != "n1" || from != good) {
				t.Errorf("%+v from %s", p, from)
			}
			for _, want := range tt.text {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("%q lacks %q", err, want)
				}
			}
		})
	}
}

func TestErrorCrossesTheWire(t *testing.T) {
	addr := agentAt(t, "one", func(w http.ResponseWriter, _ *http.Request) {
		api.WriteError(w, coded.NoQuorum("no majority").WithHint("start n2"))
	})
	c := api.Client{HTTP: wire.HTTPClient(identity(t, "one")), Addrs: []string{addr}}
	_, err := c.Get(t.Context(), api.PathStatus, &struct{}{})
	var e *coded.Error
	if !errors.As(err, &e) || e.Exit != coded.ExitNoQuorum || e.Hint != "start n2" || e.Error() != "no majority" {
		t.Errorf("%#v", err)
	}
}

func TestExitCode(t *testing.T) {
	cause := errors.New("disk full")
	err := coded.Busy("rebuild of n2: %w", cause)
	if !errors.Is(err, cause) || err.Error() != "rebuild of n2: disk full" || coded.ExitCode(err) != coded.ExitBusy {
		t.Errorf("%v %d", err, coded.ExitCode(err))
	}
	if coded.ExitCode(nil) != 0 || coded.ExitCode(cause) != 1 {
		t.Error("codes of plain errors")
	}
	if wrapped := errors.Join(cause, coded.Refused("HA-ERRANT", "no")); coded.ExitCode(wrapped) != coded.ExitRefused {
		t.Error("the code of a wrapped error is lost")
	}
}
