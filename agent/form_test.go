package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ha/agent/node/lease"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/internal/porttest"
	"ha/internal/wait"
	"ha/raftfsm"
)

// These tests start real agents with real Raft, gossip and TLS on loopback, but
// as witnesses: without mysqld a cluster forms in a fraction of a second.

// runningAgent is an agent in this process.
type runningAgent struct {
	*Agent
	cfg  config.Config
	stop context.CancelFunc
	done chan error
}

var testHosts atomic.Uint32

// testAddr returns a free TCP and UDP address on a loopback IP of its own.
func testAddr(t *testing.T) string {
	t.Helper()
	i := testHosts.Add(1)
	host := fmt.Sprintf("127.%d.%d.%d", 100+os.Getpid()%100, i/250, 1+i%250)
	return porttest.Address(t, host)
}

func voteOnly(t *testing.T, name, addr string, join ...string) config.Config {
	t.Helper()
	dir := t.TempDir()
	return config.Config{Name: name, Listen: addr, Join: join, Secret: "secret of the tests of forming", Witness: true, DataDir: dir, RuntimeDir: dir}
}

func testLog(t *testing.T) *slog.Logger {
	t.Helper()
	w := io.Discard
	if os.Getenv("HA_TEST_LOG") != "" {
		w = os.Stderr
	}
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func mustStart(t *testing.T, cfg config.Config) *runningAgent {
	t.Helper()
	a, err := New(cfg, testLog(t).With("node", cfg.Name), "test")
	if err != nil {
		t.Fatalf("New: %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	r := &runningAgent{Agent: a, cfg: cfg, stop: cancel, done: make(chan error, 1)}
	go func() { r.done <- a.Run(ctx) }()
	t.Cleanup(func() { r.halt(t) })
	return r
}

// halt stops the agent and checks the result of its Run.
func (r *runningAgent) halt(t *testing.T) {
	t.Helper()
	began := time.Now()
	defer func() { t.Logf("%s stopped in %v", r.cfg.Name, time.Since(began)) }()
	r.stop()
	select {
	case err := <-r.done:
		r.done <- err
	case <-time.After(20 * time.Second):
		t.Errorf("%s did not stop within 20 s", r.cfg.Name)
		r.done <- errors.New("did not stop")
	}
}

// ended waits for an agent to exit by itself and returns its error.
func (r *runningAgent) ended(t *testing.T) error {
	t.Helper()
	select {
	case err := <-r.done:
		r.done <- err
		return err
	case <-time.After(15 * time.Second):
		t.Fatalf("%s still runs after 15 s", r.cfg.Name)
		return nil
	}
}

// eventually polls until ok holds or the timeout expires.
func eventually(t *testing.T, limit time.Duration, what string, ok func() (bool, string)) {
	t.Helper()
	polltest.Succeeds(t, limit, what, polltest.Described(ok))
}

// oneCluster waits until all agents know the same n members of one cluster, have
// one leader, and the voters are odd in number.
func oneCluster(t *testing.T, agents []*runningAgent, n int) string {
	t.Helper()
	var cluster string
	eventually(t, 30*time.Second, fmt.Sprintf("one cluster of %d", n), func() (bool, string) {
		var leader string
		cluster = ""
		var all []agentView
		for _, a := range agents {
			st, err := a.view()
			if err != nil { // an agent that ended does not come back
				t.Fatal(err)
			}
			all = append(all, st)
		}
		for i, a := range agents {
			st := all[i]
			if cluster == "" {
				cluster, leader = st.cluster, st.leader
			}
			want := min(n, 5)
			if want%2 == 0 {
				want--
			}
			if st.cluster == "" || st.cluster != cluster || st.leader == "" || st.leader != leader || st.members != n || st.voters != want {
				return false, fmt.Sprintf("%s: %+v (first: cluster %s leader %s)", a.cfg.Name, st, cluster, leader)
			}
		}
		return true, ""
	})
	return cluster
}

type agentView struct {
	cluster, leader string
	members, voters int
}

func (r *runningAgent) view() (agentView, error) {
	select {
	case err := <-r.done:
		r.done <- err
		return agentView{}, fmt.Errorf("%s ended: %w", r.cfg.Name, err)
	default:
	}
	var out agentView
	if r.env.Node() == nil {
		return out, nil // still starting
	}
	s := r.conn.FSM.State()
	out.cluster, out.members = s.Cluster, len(s.Members)
	out.leader, _ = r.conn.Raft.Leader()
	for _, srv := range r.conn.RaftServers() {
		if srv.Voter {
			out.voters++
		}
	}
	return out, nil
}

// Agents form one cluster in any start order, with pauses and late seeds. All but the bootstrapping
// host have the same join list.
func TestFormInRandomOrders(t *testing.T) {
	runs := 40
	if testing.Short() {
		runs = 10
	}
	for seed := range runs {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(uint64(seed), 1))
			n := 3 + r.IntN(3)
			var addrs []string
			for range n {
				addrs = append(addrs, testAddr(t))
			}
			agents := make([]*runningAgent, 0, n)
			for _, i := range r.Perm(n) {
				var join []string
				if i > 0 {
					join = addrs
				}
				agents = append(agents, mustStart(t, voteOnly(t, fmt.Sprintf("n%d", i+1), addrs[i], join...)))
				if r.IntN(2) == 0 {
					_ = wait.For(context.Background(), time.Duration(r.IntN(300))*time.Millisecond)
				}
			}
			oneCluster(t, agents, n)
		})
	}
}

func TestRestartBringsTheSameClusterBack(t *testing.T) {
	addrs := []string{testAddr(t), testAddr(t), testAddr(t)}
	var agents []*runningAgent
	for i, addr := range addrs {
		var join []string
		if i > 0 {
			join = addrs
		}
		agents = append(agents, mustStart(t, voteOnly(t, fmt.Sprintf("n%d", i+1), addr, join...)))
	}
	before := oneCluster(t, agents, 3)
	for _, order := range [][]int{{2, 1, 0}, {1, 0, 2}} { // includes starting the bootstrapping host last
		for _, a := range agents {
			a.halt(t)
		}
		old := agents
		agents = nil
		for _, i := range order {
			agents = append(agents, mustStart(t, old[indexOf(old, fmt.Sprintf("n%d", i+1))].cfg))
		}
		if after := oneCluster(t, agents, 3); after != before {
			t.Fatalf("cluster %s became %s", before, after)
		}
	}
	// One agent restarts at another address, and the group learns the address.
	one := agents[0]
	one.halt(t)
	cfg := one.cfg
	cfg.Listen = testAddr(t)
	agents[0] = mustStart(t, cfg)
	oneCluster(t, agents, 3)
	eventually(t, 10*time.Second, "its new address known", func() (bool, string) {
		s := agents[1].conn.FSM.State()
		m, _ := s.MemberByName(cfg.Name)
		return m.Address == cfg.Listen, m.Address
	})

	// That agent's data_dir is copied, and both agents are started.
	agents[0].halt(t)
	copied := cfg
	copied.DataDir, copied.Listen = t.TempDir(), testAddr(t)
	copied.RuntimeDir = copied.DataDir
	if err := os.CopyFS(copied.DataDir, os.DirFS(cfg.DataDir)); err != nil {
		t.Fatal(err)
	}
	agents[0] = mustStart(t, cfg)
	oneCluster(t, agents, 3)
	refused(t, mustStart(t, copied).ended(t), coded.ExitRefused, "HA-SAME-ID", cfg.Listen)
	s := agents[1].conn.FSM.State()
	if m, _ := s.MemberByName(cfg.Name); m.Address != cfg.Listen {
		t.Errorf("orders go to the copy at %s", m.Address)
	}

	// The copy stays out while the original does not answer.
	agents[0].halt(t)
	refused(t, mustStart(t, copied).ended(t), coded.ExitRefused, "HA-SAME-ID", cfg.Listen)
}

func indexOf(agents []*runningAgent, name string) int {
	for i, a := range agents {
		if a.cfg.Name == name {
			return i
		}
	}
	return -1
}

// refused checks the exit code, the error code and the text of an agent's error.
func refused(t *testing.T, err error, code int, word string, says ...string) {
	t.Helper()
	var e *coded.Error
	if !errors.As(err, &e) || e.ExitCode() != code || e.Code != word {
		t.Fatalf("got %#v (%v), want exit code %d and %q", err, err, code, word)
	}
	for _, s := range says {
		if !strings.Contains(err.Error()+" "+e.Hint, s) {
			t.Errorf("%q / %q does not say %q", err, e.Hint, s)
		}
	}
}

func TestRefusals(t *testing.T) {
	founder := mustStart(t, voteOnly(t, "n1", testAddr(t)))
	oneCluster(t, []*runningAgent{founder}, 1)
	seed := founder.cfg.Listen

	t.Run("wrong secret", func(t *testing.T) {
		cfg := voteOnly(t, "n2", testAddr(t), seed)
		cfg.Secret = "another secret, long enough"
		refused(t, mustStart(t, cfg).ended(t), coded.ExitRefused, "HA-WRONG-SECRET", seed, "secret")
	})
	t.Run("another cluster's node", func(t *testing.T) {
		other := mustStart(t, voteOnly(t, "m1", testAddr(t)))
		oneCluster(t, []*runningAgent{other}, 1)
		other.halt(t)
		cfg := other.cfg
		cfg.Join = []string{seed}
		refused(t, mustStart(t, cfg).ended(t), coded.ExitRefused, "HA-OTHER-CLUSTER", "--join")
	})
	t.Run("data of another cluster", func(t *testing.T) {
		cfg := voteOnly(t, "n2", testAddr(t), seed)
		cfg.Witness, cfg.MySQL = false, config.MySQL{Mysqld: "/bin/false", DataDir: t.TempDir(), Host: "127.0.0.1"}
		mustWrite(t, filepath.Join(cfg.MySQL.DataDir, host.ClusterFile), "feedfeed\n")
		refused(t, mustStart(t, cfg).ended(t), coded.ExitRefused, "HA-OTHER-CLUSTER", "feedfeed")
	})
	t.Run("a live node's name", func(t *testing.T) {
		eventually(t, 10*time.Second, "a report of n1", func() (bool, string) {
			_, v, _, _ := founder.conn.Coordinator.Status()
			return len(v.Nodes) == 1 && v.Nodes[0].Report != nil, fmt.Sprint(v.Nodes)
		})
		refused(t, mustStart(t, voteOnly(t, "n1", testAddr(t), seed)).ended(t), coded.ExitRefused, "HA-NAME-TAKEN", "n1", "another name")
	})
	t.Run("port taken", func(t *testing.T) {
		refused(t, mustStart(t, voteOnly(t, "n9", seed)).ended(t), coded.ExitFailed, "", seed)
	})
	t.Run("no secret off loopback", func(t *testing.T) {
		cfg := voteOnly(t, "n9", "192.0.2.1:8801")
		cfg.Secret = ""
		_, err := New(cfg, testLog(t), "test")
		var e interface{ ExitCode() int }
		if !errors.As(err, &e) || e.ExitCode() != coded.ExitUsage || !strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want exit code 2 and a word about the secret", err)
		}
	})
	// None of them became a member.
	if s := founder.conn.FSM.State(); len(s.Members) != 1 {
		t.Errorf("members: %+v", s.Members)
	}
}

func mustWrite(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// A host that lost its data_dir does not bootstrap again on MySQL data that belong to a cluster.
func TestNoBootstrapOnClusterData(t *testing.T) {
	for _, c := range []struct {
		name string
		make func(dir string)
		want string
	}{
		{"named", func(dir string) { mustWrite(t, filepath.Join(dir, host.ClusterFile), "feedfeed\n") }, "feedfeed"},
		{"ha's tables", func(dir string) {
			_ = os.Mkdir(filepath.Join(dir, "ha"), 0o700)
			mustWrite(t, filepath.Join(dir, "ha", "cluster.ibd"), "")
		}, "ID unknown"},
		{"a database called ha", func(dir string) { _ = os.Mkdir(filepath.Join(dir, "ha"), 0o700) }, "--found"},
		{"others' data", func(dir string) { _ = os.Mkdir(filepath.Join(dir, "shop"), 0o700) }, "--found"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := voteOnly(t, "n1", testAddr(t))
			cfg.Witness, cfg.MySQL = false, config.MySQL{Mysqld: "/bin/false", DataDir: t.TempDir(), Host: "127.0.0.1"}
			c.make(cfg.MySQL.DataDir)
			a := mustStart(t, cfg)
			refused(t, a.ended(t), coded.ExitRefused, "HA-NOT-EMPTY", c.want)
			if id := a.conn.ClusterID(); id != "" {
				t.Errorf("founded %s", id)
			}
		})
	}
}

// A new node takes over a dead node's name, and the old ID is removed.
func TestReplacedUnderItsOldName(t *testing.T) {
	addrs := []string{testAddr(t), testAddr(t), testAddr(t)}
	agents := []*runningAgent{
		mustStart(t, voteOnly(t, "n1", addrs[0])),
		mustStart(t, voteOnly(t, "n2", addrs[1], addrs...)),
		mustStart(t, voteOnly(t, "n3", addrs[2], addrs...)),
	}
	oneCluster(t, agents, 3)
	oldID := agents[2].env.ID
	agents[2].halt(t)
	agents[2] = mustStart(t, voteOnly(t, "n3", addrs[2], addrs...)) // with an empty data dir
	oneCluster(t, agents, 3)
	eventually(t, 10*time.Second, "n1 knows the new n3", func() (bool, string) { // the old state also has three members
		s := agents[0].conn.FSM.State()
		m, _ := s.MemberByName("n3")
		return m.ID != oldID && m.ID == agents[2].env.ID, fmt.Sprintf("n3 is %s, was %s, should be %s", m.ID, oldID, agents[2].env.ID)
	})
	eventually(t, 10*time.Second, "the lost node is no Raft server any more", func() (bool, string) {
		servers := agents[0].conn.RaftServers()
		for _, srv := range servers {
			if srv.ID == oldID {
				return false, fmt.Sprint(servers)
			}
		}
		return true, ""
	})
}

// An agent that lost its token file, but not its id, would obey old orders.
func TestLostTokenFile(t *testing.T) {
	a := mustStart(t, voteOnly(t, "n1", testAddr(t)))
	oneCluster(t, []*runningAgent{a}, 1)
	a.halt(t)
	if err := os.Remove(filepath.Join(a.cfg.DataDir, lease.TokenFile)); err != nil {
		t.Fatal(err)
	}
	refused(t, mustStart(t, a.cfg).ended(t), coded.ExitRefused, "HA-TORN", "--join")
}

// Each problem that disqualifies an acker is reported by mysqlctl or by the agent.
func TestAckProblemsAreReported(t *testing.T) {
	read := func(files ...string) (text string) {
		for _, file := range files {
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			text += string(b)
		}
		return text
	}
	constants := read("../internal/coded/constants.go")
	source := read("../mysqlctl/status_settings.go", "integrity/service.go", "acks/agentlog/agentlog.go", "acks/lost.go")
	for _, code := range raftfsm.AckProblems {
		name := regexp.MustCompile(`(\w+) += "` + code + `"`).FindStringSubmatch(constants)
		if name == nil || !regexp.MustCompile(`(\{|Code: )coded\.`+name[1]+`,`).MatchString(source) {
			t.Errorf("nothing reports %s", code)
		}
	}
}

// A single node does not bootstrap another cluster when it restarts.
func TestSingleNodeRestarts(t *testing.T) {
	cfg := voteOnly(t, "n1", testAddr(t))
	a := mustStart(t, cfg)
	before := oneCluster(t, []*runningAgent{a}, 1)
	a.halt(t)
	if after := oneCluster(t, []*runningAgent{mustStart(t, cfg)}, 1); after != before {
		t.Errorf("cluster %s became %s", before, after)
	}
}
