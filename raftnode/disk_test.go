package raftnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/internal/polltest"
)

// smallDisk gives a node a file system of its own, 512 KB.
func smallDisk(t *testing.T, g *group, id string) (dir string) {
	t.Helper()
	dir = filepath.Join(g.dir, id)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=512k"); err != nil {
		t.Skipf("cannot mount a tmpfs here: %v", err)
	}
	// Run after the nodes are stopped; detached, should one hang.
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

// fill fills the disk; the returned function frees the space.
func fill(t *testing.T, dir string) (empty func()) {
	t.Helper()
	path := filepath.Join(dir, "filler")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
	if !isFull(err) {
		t.Fatal(err)
	}
	return func() {
		if err := os.Remove(path); err != nil {
			t.Error(err)
		}
	}
}

// diskGroup is a group in real time, in which fatal errors are collected.
func diskGroup(t *testing.T) (*group, chan error) {
	g := newGroup(t)
	fatal := make(chan error, 9)
	g.tune = func(c *Config) {
		c.Fatal = func(err error) { fatal <- err }
		c.Timing.DiskCheck = 200 * time.Millisecond
	}
	return g, fatal
}

func big(i int) string { return fmt.Sprint(i) + strings.Repeat("x", 2000) }

// commit applies n commands on the current leader.
func (g *group) commit(n int) {
	g.t.Helper()
	for i := range n {
		polltest.Eventually(g.t, 10*time.Second, "a commit", func() bool {
			for _, n := range g.nodes {
				if n.IsLeader() {
					_, _, err := n.Apply(ctxFor(g.t, 5*time.Second), []byte(big(i))) // a retry may apply it twice
					return err == nil
				}
			}
			return false
		})
	}
}

// A follower's full disk is detected even while the group is idle. The group continues without it. It
// neither votes nor runs for election, and catches up as soon as there is free space.
func TestFullFollower(t *testing.T) {
	g, fatal := diskGroup(t)
	dir := smallDisk(t, g, "c")
	g.bootstrap("a", "b", "c")
	g.commit(3)
	empty := fill(t, dir)
	c := g.nodes["c"]
	polltest.Eventually(t, 2*time.Second, "it is noticed while idle", func() bool { return c.DiskFull() != nil })
	g.commit(60)
	polltest.Eventually(t, 2*time.Second, "it stores no more", c.store.disk.isStuck)
	if err := g.nodes["a"].TransferLeadership(ctxFor(t, time.Second), "c", "host-c"); err == nil {
		t.Error("leadership was handed to a node that cannot store")
	}

	// The full node is not elected and does not vote.
	term := c.Term()
	g.stop("a")
	for range 150 {
		if c.IsLeader() || g.nodes["b"].IsLeader() {
			t.Fatal("a leader without a majority that can store")
		}
		time.Sleep(10 * time.Millisecond)
	}
	if c.Term() > term+3 {
		t.Errorf("its term went from %d to %d", term, c.Term())
	}
	g.start("a")
	g.leader(5 * time.Second)
	g.commit(3)

	empty()
	took := polltest.Eventually(t, 5*time.Second, "it catches up", func() bool { return c.LastIndex() == g.nodes["a"].LastIndex() && c.DiskFull() == nil })
	t.Logf("caught up %v after there was room", took.Round(time.Millisecond))
	if took > 1500*time.Millisecond {
		t.Errorf("caught up only %v after there was room", took)
	}
	select {
	case err := <-fatal:
		t.Errorf("ended: %v", err)
	default:
	}
	log := ""
	polltest.Eventually(t, 5*time.Second, "free space is reported", func() bool { // after it is so
		log += g.log.take()
		return strings.Count(log, coded.CodeRaftDisk) >= 2
	})
	if got := strings.Count(log, coded.CodeRaftDisk); got != 2 {
		t.Errorf("said %d times:\n%s", got, log)
	}
}

// A leader that cannot store entries steps down, and is not re-elected until there is free space.
func TestFullLeader(t *testing.T) {
	g, _ := diskGroup(t)
	dir := smallDisk(t, g, "a")
	g.bootstrap("a", "b", "c")
	g.commit(3)
	a := g.nodes["a"]
	empty := fill(t, dir)
	g.commit(60)
	if a.IsLeader() || !a.store.disk.isStuck() {
		t.Errorf("leads %v, cannot store: %v", a.IsLeader(), a.store.disk.isStuck())
	}
	for range 100 {
		if a.IsLeader() {
			t.Fatal("it leads again")
		}
		time.Sleep(10 * time.Millisecond)
	}
	empty()
	leader := g.leader(5 * time.Second)
	polltest.Eventually(t, 5*time.Second, "it catches up", func() bool { return a.LastIndex() == g.nodes[leader].LastIndex() })
}

// A single-node group also loses its leader, and recovers without a restart once there is free space.
func TestFullDiskOnSingleNode(t *testing.T) {
	g, _ := diskGroup(t)
	dir := smallDisk(t, g, "a")
	g.bootstrap("a")
	a := g.nodes["a"]
	empty := fill(t, dir)
	var err error
	for i := 0; i < 60 && err == nil; i++ {
		_, _, err = a.Apply(ctxFor(t, time.Second), []byte(big(i)))
	}
	if err == nil || !errors.Is(err, ErrOutcomeUnknown) {
		t.Fatalf("apply: %v", err)
	}
	time.Sleep(time.Second)
	if a.IsLeader() {
		t.Error("it leads")
	}
	empty()
	g.leader(5 * time.Second)
	g.commit(1)
}

// A node starts on a full disk and reports it.
func TestStartOnFullDisk(t *testing.T) {
	g, _ := diskGroup(t)
	dir := smallDisk(t, g, "c")
	g.bootstrap("a", "b", "c")
	g.commit(10)
	g.stop("c")
	empty := fill(t, dir)
	g.commit(60)
	c := g.start("c")
	polltest.Eventually(t, 3*time.Second, "it hears the leader and says that its disk is full", func() bool {
		id, _ := c.Leader()
		return id != "" && g.nodes[id].IsLeader() && c.DiskFull() != nil
	})
	empty()
	polltest.Eventually(t, 5*time.Second, "it catches up", func() bool { return c.LastIndex() == g.nodes["a"].LastIndex() })
}

// A file system that becomes read-only is fatal, even on an idle follower, without a panic.
func TestReadOnlyDisk(t *testing.T) {
	g, fatal := diskGroup(t)
	dir := smallDisk(t, g, "c")
	g.bootstrap("a", "b", "c")
	g.commit(3)
	// A file open for writing prevents a read-only remount, although a file system error can still
	// force one. So this test covers only the flag.
	g.stop("c")
	if err := unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	d := &disk{dir: dir}
	if err := d.checkSpace(); !errors.Is(err, syscall.EROFS) {
		t.Errorf("look: %v", err)
	}
	cfg := Config{Dir: dir, ID: "c", Addr: "host-c", FSM: &journal{}, Listener: g.net.listen("host-c"), Dial: g.net.dialer("host-c")}
	if _, err := Open(cfg); !errors.Is(err, ErrDisk) || !strings.Contains(err.Error(), dir) {
		t.Errorf("open: %v", err)
	}
	if len(fatal) > 0 {
		t.Error(<-fatal)
	}
}

// Any write error other than a full disk is fatal, with a reason and without a panic.
func TestBrokenDisk(t *testing.T) {
	g, fatal := diskGroup(t)
	g.bootstrap("a", "b", "c")
	g.commit(3)
	g.agree(big(0), big(1), big(2))

	// c can write nothing any more: the next entry, and then the next term.
	for _, what := range []string{"entry", "term"} {
		g.stop("c")
		c := g.start("c")
		polltest.Eventually(t, 5*time.Second, "c hears a leader", func() bool { id, _ := c.Leader(); return id != "" })
		breakDisk(c)
		if what == "term" {
			g.stop(g.leader(5 * time.Second))
		} else {
			g.commit(1)
		}
		select {
		case err := <-fatal:
			if !errors.Is(err, ErrDisk) || !strings.Contains(err.Error(), c.cfg.Dir) {
				t.Errorf("%s: %v", what, err)
			}
		case <-time.After(5 * time.Second):
			t.Fatalf("%s: c goes on", what)
		}
		if len(fatal) > 0 {
			t.Errorf("%s: twice", what)
		}
	}
}

// Raft may store its term during shutdown, which is not a disk error.
func TestTermWriteDuringShutdown(t *testing.T) {
	g, _ := diskGroup(t)
	g.bootstrap("a")
	disk := g.nodes["a"].store.disk
	g.stop("a")
	fatal := make(chan error, 1)
	disk.fatal = func(err error) { fatal <- err }
	done := make(chan struct{})
	go func() { // Set ends this goroutine
		defer close(done)
		if err := disk.SetUint64([]byte(keyTerm), 1000); err != nil {
			t.Errorf("it goes on with %v", err)
		}
	}()
	<-done
	if len(fatal) > 0 {
		t.Error(<-fatal)
	}
}

// breakDisk closes the store's file, so that writes fail with EBADF. Reads still work.
func breakDisk(n *Node) {
	path := filepath.Join(n.cfg.Dir, StoreFile)
	fds, _ := os.ReadDir("/proc/self/fd")
	for _, e := range fds {
		if to, err := os.Readlink("/proc/self/fd/" + e.Name()); err == nil && to == path {
			var fd int
			_, _ = fmt.Sscan(e.Name(), &fd)
			ro, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
			if err != nil {
				panic(err)
			}
			_ = unix.Dup3(ro, fd, unix.O_CLOEXEC)
			_ = unix.Close(ro)
		}
	}
}

// A peer's response reveals that it cannot store entries.
func TestTransportWithFullPeer(t *testing.T) {
	g, _ := diskGroup(t)
	dir := smallDisk(t, g, "b")
	g.bootstrap("a", "b")
	empty := fill(t, dir)
	a, b := g.nodes["a"], g.nodes["b"]
	polltest.Eventually(t, 2*time.Second, "b is full", func() bool { return b.DiskFull() != nil })
	var ended atomic.Bool
	go func() {
		for i := range 60 {
			if _, _, err := a.Apply(ctxFor(t, 20*time.Second), []byte(big(i))); err != nil {
				break
			}
		}
		ended.Store(true)
	}()
	polltest.Eventually(t, 5*time.Second, "b is stuck", b.store.disk.isStuck)
	time.Sleep(2 * time.Second)
	if ended.Load() {
		t.Error("committed without b")
	}
	a.peers.mu.Lock()
	lost := a.peers.lost[raft.ServerID("b")]
	a.peers.mu.Unlock()
	if !lost {
		t.Error("the leader does not know that b cannot store")
	}
	empty()
	polltest.Eventually(t, 5*time.Second, "all is committed", ended.Load)
}
