package sandbox

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ha/api"
	"ha/api/locate"
	"ha/internal/wire"
	"ha/raftfsm"
)

// startFakeAgent starts a process with the command line of a node's agent, until the test ends.
func startFakeAgent(t *testing.T, s *Sandbox, name string) {
	t.Helper()
	cmd := exec.Command("/bin/sh", "agent", "--config", s.configFile(name))
	cmd.Dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(cmd.Dir, "agent"), []byte("echo\nread line\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stdin.Close()
		_ = cmd.Wait()
	})
	if _, err := stdout.Read(make([]byte, 1)); err != nil { // now its command line is in /proc
		t.Fatal(err)
	}
}

// fakeCluster returns a sandbox in which n1 and n2 are members, n3 was removed and its agent stopped, and n4
// is about to join. The status passes through edit. After join is called, it lists n4 too.
func fakeCluster(t *testing.T, edit func(*api.Status)) (s *Sandbox, join func()) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	s = &Sandbox{Dir: t.TempDir(), Nodes: []Node{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}, {Name: "n4"}}}
	var members []api.NodeStatus
	for _, name := range []string{"n1", "n2", "n4"} {
		startFakeAgent(t, s, name)
		members = append(members, api.NodeStatus{Name: name, Agent: "up", Raft: "voter", Acker: true, Attached: true})
	}
	id, err := wire.NewIdentity(wire.DeriveKeys(""), "test")
	if err != nil {
		t.Fatal(err)
	}
	srv, err := wire.Listen(t.Context(), "127.0.0.1:0", id, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { srv.Close() })
	var joined atomic.Bool
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		st := api.Status{Health: api.HealthOK, Primary: "n1", Coordinator: "n1", Nodes: members[:2]}
		if joined.Load() {
			st.Nodes = members
		}
		edit(&st)
		api.WriteJSON(w, st)
	})
	go func() { _ = srv.Serve(handler) }()
	if err := os.WriteFile(s.ClientConfig(), fmt.Appendf(nil, "join = [%q]\n", srv.Addr()), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"n1", "n2", "n3"} {
		dir := filepath.Join(s.NodeDir(name), "agent")
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, locate.PeersFile), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return s, func() { joined.Store(true) }
}

// The wait ends once n4 has joined, and not before.
func TestAwaitAddedIgnoresRemovedNode(t *testing.T) {
	s, join := fakeCluster(t, func(*api.Status) {})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var messages []string
	_, err := s.AwaitAdded(ctx, s.Nodes[3], func(message string) {
		messages = append(messages, message)
		join()
	})
	if got := strings.Join(messages, "; "); err != nil || got != "waiting: for n4 to join" {
		t.Errorf("progress %q, error %v", got, err)
	}
}

// The removed node is not started if the cluster is running, and is not waited for in any case.
func TestUpIgnoresRemovedNode(t *testing.T) {
	for name, want := range map[string]string{
		"running":  "starting agents; waiting: for n4 to join",
		"starting": "starting agents; waiting: for n3 n4 to join; waiting: for n4 to join",
	} {
		t.Run(name, func(t *testing.T) {
			var elected atomic.Bool
			elected.Store(name == "running")
			s, join := fakeCluster(t, func(st *api.Status) {
				if !elected.Load() {
					st.Coordinator = ""
				}
			})
			if name == "starting" {
				startFakeAgent(t, s, "n3")
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var messages []string
			_, err := s.startCluster(ctx, func(message string) { // s.Binary is not set, so starting an agent would fail
				messages = append(messages, message)
				if strings.HasPrefix(message, "waiting") && elected.Swap(true) {
					join()
				}
			})
			if got := strings.Join(slices.Compact(messages), "; "); err != nil || got != want {
				t.Errorf("progress %q, error %v", got, err)
			}
		})
	}
}

// A former primary's mysqld stays down until the failover has ended, and the failover may need a node that is stopped.
func TestStartDoesNotWaitForAFailoverThatNeedsAnotherNode(t *testing.T) {
	s, _ := fakeCluster(t, func(st *api.Status) {
		st.Health = api.HealthNoPrimary
		st.Nodes = []api.NodeStatus{{Name: "n1", Agent: "up", Mysqld: raftfsm.MysqldDown}, {Name: "n2", Agent: "up"}, {Name: "n3", Agent: "down"}}
	})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if note, err := s.startNode(ctx, "n1"); err != nil || !strings.HasSuffix(note, "waits for a new primary: start n3") {
		t.Errorf("note %q, error %v", note, err)
	}
}
