package sandbox

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/api/locate"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

// Add creates a node with an empty mysqld and returns once its agent has been started.
// The agent then joins the cluster and copies the data from another node.
func (s *Sandbox) Add(ctx context.Context) (Node, error) {
	release, err := s.lock()
	if err != nil {
		return Node{}, err
	}
	defer release()
	n, err := s.next()
	if err != nil {
		return Node{}, err
	}
	for addr, udp := range map[string]bool{n.Agent: true, n.MySQL: false} {
		if err := portFree(addr, udp); err != nil {
			return Node{}, err
		}
	}
	if err := ctx.Err(); err != nil {
		return Node{}, err
	}
	s.Nodes = append(s.Nodes, n)
	if err := s.writeFiles(); err != nil {
		return Node{}, coded.Failed("write the sandbox's files: %w", err)
	}
	_, err = s.startAgent(n)
	return n, err
}

// AwaitAdded is like [Sandbox.AwaitHealthy] after [Sandbox.Add], but does not wait for nodes that
// were removed from the cluster. Such nodes keep their files, and so remain part of the sandbox.
func (s *Sandbox) AwaitAdded(ctx context.Context, added Node, progress func(string)) (api.Status, error) {
	joining := []Node{added}
	st, _ := s.Status(ctx) // empty if no agent answers
	return s.await(ctx, withoutRemoved(s.Nodes, joining, st), joining, progress)
}

// withoutRemoved returns the nodes that are members of the cluster according to st, or are listed in joining.
// If st has no coordinator, the members are not known, and it returns all nodes.
func withoutRemoved(nodes, joining []Node, st api.Status) []Node {
	if st.Coordinator == "" {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool {
		member := slices.ContainsFunc(st.Nodes, func(m api.NodeStatus) bool { return m.Name == n.Name && !m.Leaving })
		return !member && !slices.Contains(joining, n)
	})
}

// hasJoined reports whether a node has ever been a member of the cluster. Only members write a peers file.
func (s *Sandbox) hasJoined(n Node) bool {
	_, err := os.Stat(filepath.Join(s.NodeDir(n.Name), "agent", locate.PeersFile))
	return err == nil
}

// next returns the name and addresses for a new node, which follow those of the sandbox's last node.
func (s *Sandbox) next() (Node, error) {
	if len(s.Nodes) >= maxNodes {
		return Node{}, coded.Usage("%d nodes are too many for one machine", len(s.Nodes)+1).WithHint("At most %d, witnesses included.", maxNodes)
	}
	last, err := netip.ParseAddrPort(s.Nodes[len(s.Nodes)-1].Agent)
	if err != nil {
		return Node{}, err
	}
	ip := last.Addr().Next()
	n := Node{
		Name:  "n" + strconv.Itoa(len(s.Nodes)+1),
		Agent: netip.AddrPortFrom(ip, uint16(s.Port)).String(),
		MySQL: netip.AddrPortFrom(ip, uint16(s.MySQLPort)).String(),
	}
	if _, err := os.Stat(s.NodeDir(n.Name)); err == nil {
		return Node{}, coded.Failed("%s already exists", s.NodeDir(n.Name)).WithHint("Check its contents, then remove it.")
	}
	return n, nil
}

// startAgent starts a node's agent unless it is running.
func (s *Sandbox) startAgent(n Node) (started bool, err error) {
	if len(s.find(n.Name, "agent")) > 0 {
		return false, nil
	}
	if err := s.spawn(s.AgentLog(n.Name), "agent", "--config", s.configFile(n.Name)); err != nil {
		return false, coded.Failed("start %s: %w", n.Name, err)
	}
	return true, nil
}

// Start starts a node's agent if it is stopped, and waits until the agent and its mysqld run. If mysqld
// cannot start until other agents are up, Start returns without waiting. note describes the result.
// With [RouterName], it starts the router.
func (s *Sandbox) Start(ctx context.Context, name string) (note string, err error) {
	release, err := s.lock()
	if err != nil {
		return "", err
	}
	defer release()
	if name == RouterName && s.Router != nil {
		return routerProcess{s}.start(ctx)
	}
	return s.startNode(ctx, name)
}

func (s *Sandbox) startNode(ctx context.Context, name string) (note string, err error) {
	n, err := s.Node(name)
	if err != nil {
		return "", err
	}
	started, err := s.startAgent(n)
	if err != nil {
		return "", err
	}
	if !started && (n.Witness || len(s.find(name, "mysqld")) > 0) {
		return name + " is already running", nil
	}
	lastNotHeld := time.Now()
	for {
		if err := s.checkExited(n); err != nil {
			return "", err
		}
		st, err := s.Status(ctx)
		i := slices.IndexFunc(st.Nodes, func(ns api.NodeStatus) bool { return ns.Name == name })
		awaited := awaitedAgents(st)
		held := i >= 0 && st.Nodes[i].Mysqld == raftfsm.MysqldDown && len(awaited) > 0
		if !held {
			lastNotHeld = time.Now()
		}
		switch {
		case err != nil || i < 0 || st.Nodes[i].Agent != "up":
		case n.Witness || st.Nodes[i].Mysqld == "running" && len(s.find(name, "mysqld")) > 0:
			return name + " runs", nil
		case st.Health == api.HealthNoQuorum:
			return "the agent of " + name + " runs; its mysqld waits for a majority of agents", nil
		case time.Since(lastNotHeld) > heldAfter:
			return "the agent of " + name + " runs; its mysqld waits for a new primary: start " + strings.Join(awaited, ", "), nil
		}
		if !wait.Sleep(ctx, pollEvery) {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return "", coded.Timeout("%s did not start in time", name).
					WithHint("The node's agent keeps trying; check with ha sandbox status; log: %s", s.AgentLog(name))
			}
			return "", ctx.Err()
		}
	}
}

// heldAfter is how long an agent must leave its mysqld down before that counts as intended. A former primary stays down
// until the failover has ended.
const heldAfter = 3 * time.Second

// awaitedAgents returns the names of the stopped agents of a cluster that has no primary.
func awaitedAgents(st api.Status) (names []string) {
	if st.Health != api.HealthNoPrimary {
		return nil
	}
	for _, n := range st.Nodes {
		if n.Agent != "up" {
			names = append(names, n.Name)
		}
	}
	return names
}

// Targets of [Sandbox.Kill].
const (
	KillMysqld = "mysqld"
	KillAgent  = "agent"
	KillHost   = "host" // both the agent and mysqld
)

// Kill sends SIGKILL to a node's mysqld, its agent or both, waits for the processes to exit, and
// returns their number. If only mysqld is killed, the agent restarts it. With [RouterName], it kills the router.
func (s *Sandbox) Kill(name, what string) (int, error) {
	if name == RouterName && s.Router != nil {
		return routerProcess{s}.kill(what)
	}
	n, err := s.Node(name)
	if err != nil {
		return 0, err
	}
	var procs []proc
	switch what {
	case KillMysqld, KillAgent:
		procs = s.find(name, what)
	case KillHost:
		// Kill the agent first, so that it cannot react to the death of its mysqld.
		procs = append(s.find(name, "agent"), s.find(name, "mysqld")...)
	default:
		return 0, coded.Usage("cannot kill %q", what).WithHint("Specify mysqld, agent or host (which kills both).")
	}
	if n.Witness && what == KillMysqld {
		return 0, coded.Usage("%s is a witness: it has no mysqld", name).WithHint("Kill the witness's agent instead.")
	}
	return len(procs), s.terminate(procs, unix.SIGKILL, 10*time.Second)
}
