package e2e

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// controlTimeout limits one command, or one wait for the cluster.
const controlTimeout = 3 * time.Minute

// controlCluster is a cluster under a light load, whose roles and releases the tests of pairs change.
type controlCluster struct{ rollingCluster }

func newControlCluster(t *testing.T, binary string, o sandbox.Options) controlCluster {
	t.Helper()
	st, err := stage.UpWith(t.Context(), binary, o)
	if err != nil {
		t.Fatal(err)
	}
	return controlCluster{rollingCluster{loadedAt(t, st, slowPace)}}
}

// pair runs a subtest, which begins and ends with a healthy cluster.
func (e controlCluster) pair(name string, test func(controlCluster)) {
	e.healthy()
	e.Run(name, func(t *testing.T) {
		sub := controlCluster{rollingCluster{e.in(t)}}
		defer func() {
			if t.Failed() {
				_, status := sub.command("status")
				_, events := sub.command("events", "-n", "30")
				t.Log(status, events)
			}
		}()
		test(sub)
		sub.healthy()
		sub.grow(5)
	})
}

// command runs ha against any agent that answers.
func (e controlCluster) command(args ...string) (exit int, output string) {
	cmd := stage.Command(mysqltest.Ctx(e, controlTimeout), e.Binary, append(args, "--config", e.ClientConfig())...)
	out, _ := cmd.CombinedOutput()
	return cmd.ProcessState.ExitCode(), string(out)
}

func (e controlCluster) expect(exit int, want string, args ...string) {
	e.Helper()
	if got, out := e.command(args...); got != exit || !strings.Contains(out, want) {
		e.Errorf("ha %v: exit code %d, want %d and %q\n%s", args, got, exit, want, out)
	}
}

func (e controlCluster) do(args ...string) {
	e.Helper()
	e.expect(coded.ExitOK, "", args...)
}

func (e controlCluster) await(what string, ok func(api.Status) bool) {
	e.Helper()
	e.eventually(controlTimeout, what, func() (bool, string) {
		st := e.status()
		return st.Cluster != "" && ok(st), fmt.Sprint(st.AckSet, st.Issues)
	})
}

func (e controlCluster) awaitNode(name, what string, ok func(api.NodeStatus) bool) {
	e.Helper()
	e.await(name+" "+what, func(st api.Status) bool {
		return slices.ContainsFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name == name && ok(n) })
	})
}

func (e controlCluster) awaitAckSet(names ...string) {
	e.Helper()
	slices.Sort(names)
	e.await(fmt.Sprint("the ack set ", names), func(st api.Status) bool {
		return st.Acks > 0 && slices.Equal(slices.Sorted(slices.Values(st.AckSet)), names)
	})
}

// roles returns the primary, and the replicas sorted by name.
func (e controlCluster) roles() (primary string, replicas []string) {
	e.Helper()
	st := e.healthy()
	for _, n := range st.Nodes {
		if n.Role == "replica" {
			replicas = append(replicas, n.Name)
		}
	}
	slices.Sort(replicas)
	return st.Primary, replicas
}

func (e controlCluster) makePrimary(node string) {
	e.Helper()
	e.healthy()
	e.do("switchover", "--to", node)
	e.healthy()
}

// failOver kills the primary's mysqld or host, and returns its successor.
func (e controlCluster) failOver(primary, what string) string {
	e.Helper()
	at := time.Now()
	e.kill(primary, what)
	return e.takenOver(primary, at, controlTimeout).Server
}

// restartAgent restarts an agent as systemd does.
func (e controlCluster) restartAgent(node string) {
	e.Helper()
	e.signal(node, sandbox.KillAgent, unix.SIGTERM)
	stopped := time.Now()
	e.start(node)
	e.awaitReport(node, stopped)
}

// awaitReport waits until the status no longer shows the last report of an agent that has stopped.
func (e controlCluster) awaitReport(node string, stopped time.Time) {
	e.Helper()
	e.awaitNode(node, "reports again", func(n api.NodeStatus) bool {
		return n.Agent == "up" && time.Since(stopped)-time.Duration(n.SeenMS)*time.Millisecond > time.Second
	})
}

var controlKeys = regexp.MustCompile(`(?m)^(zone|role|delay) = .*\n`)

// reconfigure replaces a node's zone, role and delay.
func (e controlCluster) reconfigure(node string, lines ...string) {
	e.Helper()
	old, err := os.ReadFile(e.configOf(node))
	e.must(err)
	text := strings.Join(append(lines, controlKeys.ReplaceAllString(string(old), "")), "\n")
	e.must(os.WriteFile(e.configOf(node), []byte(text), 0o600))
	e.restartAgent(node)
}

func (e controlCluster) setZones(zones ...string) {
	e.Helper()
	for i, zone := range zones {
		node := e.Nodes[i].Name
		e.reconfigure(node, fmt.Sprintf("zone = %q", zone))
		e.awaitNode(node, "has its zone", func(n api.NodeStatus) bool { return n.Zone == zone })
	}
}

// staysSynchronous returns a function that checks that commits have waited for acknowledgements ever since.
func (e controlCluster) staysSynchronous() (check func()) {
	earlier := e.events().Events
	return func() {
		e.Helper()
		for _, event := range e.events().After(earlier[len(earlier)-1].Index) {
			if event.Acks != nil && event.Acks.K == 0 {
				e.Errorf("commits did not wait for acknowledgements: %s", event.Text)
			}
		}
	}
}

// rollUntil begins a rolling restart, and returns when its progress contains the given text.
func (e controlCluster) rollUntil(progress string, flags ...string) {
	e.Helper()
	cmd := e.background(e.Binary, append([]string{"mysqld", "restart", "--all", "--config", e.ClientConfig()}, flags...)...)
	defer cmd.kill()
	e.await(progress, func(st api.Status) bool {
		if cmd.ended() {
			e.Fatalf("the rolling restart has ended:\n%s", cmd.output())
		}
		return slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeRolling && strings.Contains(i.Text, progress) })
	})
}

// maintain begins a node's maintenance.
func (e controlCluster) maintain(node string) (end func()) {
	e.Helper()
	e.do("maintenance", node, "on")
	return func() {
		e.do("maintenance", node, "off")
		e.awaitNode(node, "is back", func(n api.NodeStatus) bool { return n.Maintenance == "" && n.Mysqld == raftfsm.MysqldRunning })
	}
}

// staysDown fails if a node's mysqld runs after its agent has had the time to start it.
func (e controlCluster) staysDown(node string) {
	e.Helper()
	e.wait(5 * time.Second)
	if len(e.PIDs(node, sandbox.KillMysqld)) > 0 {
		e.Errorf("mysqld of %s was started during its maintenance", node)
	}
}
