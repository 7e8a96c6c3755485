package agent

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime/pprof"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/localdb"
	"ha/agent/node/nodetest"
	"ha/config"
	"ha/internal/polltest"
	"ha/internal/wire/wiretest"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// The bubble tests run whole agents, with real Raft, gossip and TLS, on an in-memory network and in
// virtual time. Their servers are fakes: see package nodetest.

// bubble is a cluster in a synctest bubble.
type bubble struct {
	t       *testing.T
	began   time.Time
	net     *wiretest.Network
	dir     string
	log     safeBuffer
	db      *nodetest.Group
	hosts   []*bubbleHost
	wrapLog func(slog.Handler) slog.Handler // may be nil

	mu     sync.Mutex
	onStep func(h *bubbleHost, step string)
	rows   []ackedRow
	stop   context.CancelFunc // stops the clients
	load   sync.WaitGroup
}

// bubbleHost is one host; its agent can be killed and started again.
type bubbleHost struct {
	*Agent
	b    *bubble
	name string
	ip   string
	cfg  config.Config
	proc *wiretest.Process
	stop context.CancelFunc
	done chan struct{}
	err  error            // of Run, once done is closed
	db   *nodetest.Server // nil for a witness

	lostPower bool // since its agent was last started
}

// inBubble runs f in a bubble, and fails if a goroutine of the agents outlives it.
func inBubble(t *testing.T, f func(b *bubble)) {
	t.Helper()
	dir := bubbleDir(t)
	synctest.Test(t, func(t *testing.T) {
		b := &bubble{t: t, began: time.Now(), net: wiretest.New(), dir: dir, stop: func() {}}
		b.db = nodetest.NewGroup(t, b.net)
		defer b.end()
		f(b)
	})
}

// bubbleDir returns a temporary directory, in memory if possible: the agents call fsync often, and these
// tests are not about disks.
func bubbleDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "ha-bubble-*")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func (b *bubble) end() {
	b.stop()
	for _, h := range b.hosts {
		h.kill()
	}
	for _, h := range b.hosts {
		h.join()
	}
	b.db.Close()
	b.load.Wait()
	time.Sleep(30 * 24 * time.Hour) // let the pending operations of Raft and of operators time out
	if b.t.Failed() {
		b.t.Logf("log:\n%s", b.log.text())
	}
}

// now returns the virtual time since the bubble began.
func (b *bubble) now() time.Duration { return time.Since(b.began) }

// host adds a witness host without starting its agent.
func (b *bubble) host(join ...string) *bubbleHost {
	i := len(b.hosts) + 1
	h := &bubbleHost{b: b, name: fmt.Sprintf("n%d", i), ip: hostIP(i)}
	dir := filepath.Join(b.dir, h.name)
	h.cfg = config.Config{Name: h.name, Listen: h.ip + ":8801", Join: join, Secret: "secret of the tests in bubbles",
		Witness: true, DataDir: dir, RuntimeDir: filepath.Join(dir, "run")}
	b.hosts = append(b.hosts, h)
	return h
}

// dataHost adds a host with a fake mysqld.
func (b *bubble) dataHost(join ...string) *bubbleHost {
	h := b.host(join...)
	h.cfg.Witness = false
	h.cfg.MySQL = config.MySQL{Mysqld: "/bin/true", DataDir: filepath.Join(h.cfg.DataDir, "mysql"), Host: h.ip}
	h.db = b.db.Server(h.cfg.MySQL.DataDir, h.ip)
	return h
}

func hostIP(i int) string { return fmt.Sprintf("10.0.0.%d", i) }

// start starts the agent.
func (h *bubbleHost) start() {
	b := h.b
	b.t.Helper()
	log := slog.New(slog.NewTextHandler(&b.log, &slog.HandlerOptions{Level: logLevel()}))
	if log = log.With("node", h.name); b.wrapLog != nil {
		log = slog.New(b.wrapLog(log.Handler()))
	}
	a, err := New(h.cfg, log, "test")
	if err != nil {
		b.t.Fatalf("New: %v", err)
	}
	h.proc = b.net.Process(h.ip)
	a.sys = environment{network: h.proc, clock: bubbleClock{b.began}, local: newQuietSocket}
	a.sys.version = func(context.Context, string) (string, error) { return b.db.Version(), nil }
	a.sys.engines = func(context.Context, string, string) []raftfsm.EngineReport { return nil } // both flavors of the fake can clone
	proc := h.proc
	a.sys.mysqld = func(c mysqlctl.Config) localdb.Base {
		fake := b.db.Server(c.DataDir, h.ip).ForAgent(proc.Dead())
		return localdb.Base{Server: nodetest.Parts(fake), ReadID: fake.ServerID}
	}
	a.Step = func(step string) {
		b.mu.Lock()
		on := b.onStep
		b.mu.Unlock()
		if on != nil && !isClosed(proc.Dead()) {
			on(h, step)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	h.Agent, h.stop, h.done = a, cancel, make(chan struct{})
	go pprof.Do(ctx, pprof.Labels("node", h.name), func(ctx context.Context) {
		defer close(h.done)
		h.err = a.Run(ctx)
	})
}

// kill stops the agent as SIGKILL would: it sends nothing more.
func (h *bubbleHost) kill() {
	if h.proc != nil {
		h.proc.Kill()
		h.stop()
	}
}

func (h *bubbleHost) alive() bool { return h.proc != nil && !isClosed(h.proc.Dead()) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// join waits until a killed agent has exited.
func (h *bubbleHost) join() {
	if h.done != nil {
		<-h.done
	}
}

// within waits until ok holds and returns how long that took.
func (b *bubble) within(d time.Duration, what string, ok func() (bool, string)) time.Duration {
	b.t.Helper()
	return polltest.Succeeds(b.t, d, fmt.Sprintf("%s, waiting since %v", what, b.now()), polltest.Described(ok))
}

// bubbleClock is a boottime clock in virtual time.
type bubbleClock struct{ began time.Time }

func (c bubbleClock) Boottime() time.Duration { return time.Since(c.began) + time.Hour }

// quietSocket is a listener that never gets a connection.
type quietSocket struct {
	net.Listener
	done chan struct{}
}

func newQuietSocket(string) (net.Listener, error) {
	return &quietSocket{done: make(chan struct{})}, nil
}

func (s *quietSocket) Accept() (net.Conn, error) { <-s.done; return nil, net.ErrClosed }
func (s *quietSocket) Close() error              { close(s.done); return nil }
func (s *quietSocket) Addr() net.Addr            { return &net.UnixAddr{} }

func logLevel() slog.Level {
	if os.Getenv("HA_TEST_LOG") != "" {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}

// safeBuffer is a buffer that is safe for concurrent use.
type safeBuffer struct {
	mu sync.Mutex
	bytes.Buffer
}

func (s *safeBuffer) text() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Buffer.String()
}

func (s *safeBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Buffer.Write(p)
}
