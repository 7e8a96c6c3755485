package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/agent/cluster"
	"ha/api"
	"ha/internal/coded"
	"ha/raftnode"
	"ha/raftnode/state"
)

// smallDisk mounts a file system of 1 MB at dir.
func smallDisk(t *testing.T, dir string, more uintptr) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", more, "size=1m"); err != nil {
		t.Skipf("cannot mount a tmpfs here: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
}

// When the leader's disk fills up, it transfers leadership before a commit fails, and the status names it.
// It keeps reporting, so that a primary on its host keeps the lease, and recovers once there is free space.
func TestRaftDiskFull(t *testing.T) {
	addrs := []string{testAddr(t), testAddr(t), testAddr(t)}
	var agents []*runningAgent
	var dir string
	for i, name := range []string{"w1", "w2", "w3"} {
		cfg := voteOnly(t, name, addrs[i], addrs[:min(i, 1)]...)
		if i == 0 {
			dir = cfg.DataDir
			smallDisk(t, dir, 0)
		}
		agents = append(agents, mustStart(t, cfg))
	}
	oneCluster(t, agents, 3)
	eventually(t, 10*time.Second, "w1 leads", func() (bool, string) { return agents[0].conn.Raft.IsLeader(), "" })

	filler, err := os.Create(filepath.Join(dir, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, err = filler.Write(make([]byte, 4096))
	}
	filler.Close()
	issue := func(st api.Status) int {
		return slices.IndexFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeRaftDisk && i.Node == "w1" })
	}
	eventually(t, 10*time.Second, "another leads and w1 is named", func() (bool, string) {
		st, err := agents[1].early.members.Status(t.Context())
		return err == nil && !agents[0].conn.Raft.IsLeader() && st.Coordinator != "w1" && st.Coordinator != "" && issue(st) >= 0, st.Coordinator
	})
	eventually(t, 5*time.Second, "w1 says so too: it still knows whom to ask", func() (bool, string) {
		st, err := agents[0].early.members.Status(t.Context())
		return err == nil && st.Health != api.HealthOK && issue(st) >= 0 && st.Issues[issue(st)].Next != "", ""
	})
	// A busy machine may cause one election, but a node that cannot vote must not cause repeated elections.
	term, since := agents[1].conn.Raft.Term(), time.Now()
	eventually(t, 20*time.Second, "2 s without an election", func() (bool, string) {
		if now := agents[1].conn.Raft.Term(); now != term {
			term, since = now, time.Now()
		}
		return time.Since(since) > 2*time.Second, fmt.Sprintf("term %d for %s", term, time.Since(since))
	})
	if err := os.Remove(filler.Name()); err != nil {
		t.Fatal(err)
	}
	eventually(t, 10*time.Second, "nothing is wrong any more", func() (bool, string) {
		st, err := agents[1].early.members.Status(t.Context())
		return err == nil && issue(st) < 0, ""
	})
}

// An agent whose Raft store is read-only exits with a clear error, both while running and at startup.
func TestRaftDiskReadOnly(t *testing.T) {
	cfg := voteOnly(t, "w1", testAddr(t))
	smallDisk(t, cfg.DataDir, 0)
	cfg.RuntimeDir = t.TempDir()
	a := mustStart(t, cfg)
	oneCluster(t, []*runningAgent{a}, 1)
	a.fail(errors.Join(raftnode.ErrDisk, errors.New("input/output error")))
	clear := func(err error) {
		t.Helper()
		var e *coded.Error
		if !errors.As(err, &e) || e.Exit != coded.ExitFailed || e.Code != coded.CodeRaftDisk || e.Hint == "" || !strings.Contains(e.Error(), "mysqld") {
			t.Errorf("ended with %v", err)
		}
	}
	clear(a.ended(t))
	eventually(t, 5*time.Second, "it writes nothing more", func() (bool, string) { // a file that is open for writing keeps it busy
		err := unix.Mount("", cfg.DataDir, "", unix.MS_REMOUNT|unix.MS_RDONLY, "")
		return err == nil, fmt.Sprint(err)
	})
	clear(mustStart(t, cfg).ended(t))
}

// A data_dir that was restored from a backup is refused, also on the second attempt. Following the hint
// brings the node back under its old name.
func TestOldStore(t *testing.T) {
	addrs := []string{testAddr(t), testAddr(t), testAddr(t)}
	var agents []*runningAgent
	for i, name := range []string{"w1", "w2", "w3"} {
		cfg := voteOnly(t, name, addrs[i], addrs[:min(i, 1)]...)
		cfg.RuntimeDir = t.TempDir()
		agents = append(agents, mustStart(t, cfg))
	}
	oneCluster(t, agents, 3)
	cfg := agents[2].cfg
	agents[2].halt(t)
	backup := filepath.Join(t.TempDir(), "backup")
	if err := os.CopyFS(backup, os.DirFS(cfg.DataDir)); err != nil {
		t.Fatal(err)
	}
	cfg.Zone = "elsewhere" // makes the group commit another entry
	agents[2] = mustStart(t, cfg)
	eventually(t, 10*time.Second, "the zone known to w3", func() (bool, string) {
		s := agents[2].conn.FSM.State()
		m, _ := s.MemberByName("w3")
		return m.Zone == cfg.Zone, m.Zone
	})
	old := agents[2].env.ID
	agents[2].halt(t)
	if err := errors.Join(os.RemoveAll(cfg.DataDir), os.CopyFS(cfg.DataDir, os.DirFS(backup))); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		refused(t, mustStart(t, cfg).ended(t), coded.ExitRefused, coded.CodeOldStore, cfg.RuntimeDir, "--join")
	}
	if err := os.RemoveAll(cfg.DataDir); err != nil {
		t.Fatal(err)
	}
	agents[2] = mustStart(t, cfg)
	eventually(t, 30*time.Second, "w3 is back as another node", func() (bool, string) {
		s := agents[0].conn.FSM.State()
		m, _ := s.MemberByName("w3")
		return m.ID != "" && m.ID != old && agents[2].env.Node() != nil, string(m.ID)
	})
}

// An agent that is too old for its cluster reports which release to install.
func TestOldReleaseGetsUpgradeHint(t *testing.T) {
	refused(t, cluster.RaftError(fmt.Errorf("level 9: %w", state.ErrTooNew)), coded.ExitRefused, "HA-OLD-RELEASE")
}
