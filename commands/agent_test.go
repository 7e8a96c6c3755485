package commands

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/api"
	"ha/api/locate"
	"ha/internal/coded"
	"ha/internal/polltest"
)

// An agent exits with 0 when asked to stop, and with 1 if its port is in use.
func TestAgentStops(t *testing.T) {
	dir := isolateEnv(t)
	argv := func(name string) []string {
		return []string{"ha", "agent", "--witness", "--name", name, "--listen", "127.0.49.200",
			"--data-dir", filepath.Join(dir, name), "--runtime-dir", filepath.Join(dir, name)}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var log lockedBuffer
	ended := make(chan int, 1)
	go func() { ended <- run(ctx, argv("w1"), &log, &log) }()

	client, err := locate.Cluster{Addrs: []string{"127.0.49.200:8801"}}.Client()
	if err != nil {
		t.Fatal(err)
	}
	polltest.Succeeds(t, 20*time.Second, "the agent answers", polltest.Described(func() (bool, string) {
		var p api.Ping
		_, err := client.Get(t.Context(), api.PathPing, &p)
		return err == nil && p.Name == "w1", fmt.Sprintf("%v\n%s", err, log.String())
	}))
	var talk bytes.Buffer
	taken, stop := context.WithTimeout(t.Context(), 20*time.Second) // the agent would keep running if the port were free
	defer stop()
	if code := run(taken, argv("w2"), &talk, &talk); code != coded.ExitFailed || !strings.Contains(talk.String(), "in use") {
		t.Errorf("port taken: exit code %d: %s", code, talk.String())
	}
	cancel()
	select {
	case code := <-ended:
		if code != 0 {
			t.Errorf("stopped with exit code %d\n%s", code, log.String())
		}
	case <-time.After(20 * time.Second):
		t.Fatalf("does not stop\n%s", log.String())
	}
}

// lockedBuffer may be written while it is read.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
