package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/api/locate"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/internal/wire"
	"ha/raftfsm"
	"ha/raftnode"
)

const (
	askTimeout   = 10 * time.Second
	pollInterval = 500 * time.Millisecond
	// joinTimeout limits the wait for admission. stallTimeout limits the later wait while the node makes no progress.
	joinTimeout  = 2 * time.Minute
	stallTimeout = 10 * time.Minute

	// downTimeout is how long mysqld may keep failing to start. The agent tries earlier options meanwhile.
	downTimeout     = time.Minute
	maxFailedCopies = 3
)

func fetchStatus(ctx context.Context, secret string, agents []string) (api.Status, error) {
	return locate.Ask[api.Status](ctx, locate.Cluster{Secret: secret, Addrs: agents}, api.PathStatus, askTimeout)
}

func fetchRebuilds(ctx context.Context, secret string, agents []string) (api.Rebuilds, error) {
	return locate.Ask[api.Rebuilds](ctx, locate.Cluster{Secret: secret, Addrs: agents}, api.PathRebuild, askTimeout)
}

// member reports whether this host's agent has been in a cluster.
func (n *node) member() bool { return statefile.Peers.In(n.cfg.DataDir).Marked() }

// alone reports whether this member has started a cluster that no host has joined, as after a forgotten --join.
func (n *node) alone() bool {
	peers, _, _ := statefile.ReadJSON[[]string](statefile.Peers.In(n.cfg.DataDir))
	return peers != nil && len(n.cfg.Join) == 0 && !slices.Contains(n.Join, n.cfg.Advertise) &&
		!slices.ContainsFunc(peers, func(addr string) bool { return addr != n.cfg.Advertise })
}

// in returns this node's entry in a status, or nil.
func (n *node) in(st *api.Status) *api.NodeStatus {
	id, _ := os.ReadFile(filepath.Join(n.cfg.DataDir, raftnode.IDFile)) // missing until the agent has run
	if i := slices.IndexFunc(st.Nodes, func(m api.NodeStatus) bool { return m.ID == strings.TrimSpace(string(id)) }); i >= 0 {
		return &st.Nodes[i]
	}
	return nil
}

// findCluster checks the address and the secret of the cluster to join, before they are written.
func (n *node) findCluster(ctx context.Context) (err error) {
	if len(n.Join) == 0 {
		return nil
	}
	n.cluster, err = n.status(ctx, n.cfg.Secret, n.Join)
	at, wrongSecret := strings.Join(n.Join, ", "), errors.Is(err, wire.ErrWrongSecret) || coded.CodeOf(err) == coded.CodeWrongSecret
	switch {
	case n.member() && (wrongSecret || len(n.cluster.Nodes) > 0 && n.in(&n.cluster) == nil):
		return coded.Refused(coded.CodeOtherCluster, "this host is already set up, but is not a member of the cluster at %s", at).
			WithHint("To start over, see \"Correct a mistake\" in docs/start/install.md.")
	case n.member() && (len(n.cluster.Nodes) > 0 || !n.alone()):
		return nil
	case wrongSecret && fsutil.Exists(n.cfg.SecretPath):
		return coded.Refused(coded.CodeWrongSecret, "%s has another secret than this host", at).
			WithHint("Remove %s here, and run the command again.", n.cfg.SecretPath)
	case wrongSecret:
		return coded.Refused(coded.CodeWrongSecret, "%s has another secret", at).WithHint("Give the content of %s on that host.", secretFile)
	case err != nil || len(n.cluster.Nodes) == 0:
		return unreachable(at, cmp.Or(err, errors.New("its agent is not a member yet")))
	}
	return nil
}

func unreachable(at string, cause error) error {
	return coded.Errorf(coded.ExitUnreachable, "no cluster answers at %s: %w", at, cause).
		WithHint("Check that `ha setup` has finished on that host, and that its firewall allows this port.")
}

// awaitMember waits until the node does its work in the cluster.
func (n *node) awaitMember(ctx context.Context) (string, error) {
	last, since := "", time.Now()
	var copies failedCopies
	var downSince time.Time
	var progress progressWatch
	for wait.Sleep(ctx, pollInterval) {
		st, _ := n.status(ctx, n.cfg.Secret, []string{n.cfg.Advertise}) // empty while the agent starts
		self := n.in(&st)
		doing := activity(self)
		if self != nil && doing != "" {
			if err := n.watchCopies(ctx, self.Name, &copies); err != nil {
				return "", err
			}
		}
		if err := n.watchStarts(&st, self, &downSince); err != nil {
			return "", err
		}
		if doing == "" && !n.started(ctx, agentUnit, stepDownUnit) { // the second starts only once the agent is ready
			doing = "the units are starting"
		}
		progress.observe(doing, self != nil && self.RebuildPercent != nil)
		state, _ := n.systemctl(ctx, "is-active", agentUnit)
		switch {
		case state == "failed":
			return "", unitFailure(ctx, agentUnit, "has failed")
		case doing == "":
			return n.summary(self, len(st.Nodes)), nil
		case keptDown(&st, self) && self.Address == n.cfg.Advertise: // the advice needs the address, which may have changed
			return fmt.Sprintf("%s is set up, but its mysqld was stopped by an operator\nnext: ha mysqld start %[1]s\n", self.Name), nil
		case time.Since(progress.at) > stallTimeout:
			return "", coded.Timeout("no progress for %s: %s", stallTimeout, doing).WithHint("The agent keeps trying. `ha status` shows what it needs.")
		case doing != last:
			last, since = doing, time.Now()
			n.progress(doing)
		case self == nil && time.Since(since) > joinTimeout:
			return "", unitFailure(ctx, agentUnit, "has not joined a cluster yet; the other hosts must reach "+n.cfg.Advertise+" by TCP and UDP")
		}
	}
	return "", ctx.Err()
}

// progressWatch tells when a node last made progress. A return to an earlier activity is none, or else a mysqld that
// keeps crashing would be awaited for ever.
type progressWatch struct {
	seen map[string]bool
	at   time.Time
}

func (p *progressWatch) observe(doing string, copying bool) {
	if p.seen[doing] {
		return
	}
	if p.seen == nil || copying { // a copy that is tried again repeats its activities
		p.seen = map[string]bool{}
	}
	p.seen[doing] = true
	p.at = time.Now()
}

// keptDown reports whether an operator has stopped the mysqld of a node, which may be nil.
func keptDown(st *api.Status, self *api.NodeStatus) bool {
	return self != nil && slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Node == self.Name && i.Code == coded.CodeKeptDown })
}

// watchStarts shows why this node's mysqld does not start, and returns an error once that has lasted for downTimeout.
func (n *node) watchStarts(st *api.Status, self *api.NodeStatus, since *time.Time) error {
	if self == nil || self.Mysqld == raftfsm.MysqldRunning {
		*since = time.Time{}
		return nil
	}
	i := slices.IndexFunc(st.Issues, func(i api.Issue) bool { return i.Node == self.Name && i.Code == coded.CodeMysqldDown })
	switch {
	case i < 0 || self.Mysqld != raftfsm.MysqldDown:
	case since.IsZero():
		*since = time.Now()
		n.note(st.Issues[i].Text)
	case time.Since(*since) > downTimeout:
		return coded.Failed("%s", st.Issues[i].Text).WithHint("%s. The agent keeps trying; run the command again to wait for it.", st.Issues[i].Next)
	}
	return nil
}

// failedCopies counts the failed attempts to copy the data to this node.
type failedCopies struct {
	count int
	last  api.RebuildStatus
}

// watchCopies shows each failed copy, and returns an error after maxFailedCopies. It also shows why a node does not
// replicate after its copy. That is no error, because a node that starts passes through such states.
func (n *node) watchCopies(ctx context.Context, name string, failed *failedCopies) error {
	all, _ := n.rebuilds(ctx, n.cfg.Secret, []string{n.cfg.Advertise}) // the next poll asks again
	for _, r := range all.Rebuilds {
		if r.Name != name || !r.Done || r.OK || r == failed.last {
			continue
		}
		failed.last = r
		if r.Holds == api.HoldsCopy {
			n.note(name + ": " + r.Err)
			continue
		}
		failed.count++
		if failed.count == maxFailedCopies {
			return coded.Failed("the data could not be copied from %s: %s", r.Donor, r.Err).
				WithHint("Remove that cause. The agent keeps trying; run the command again to wait for it.")
		}
		n.note("the copy from " + r.Donor + " has failed, and is tried again: " + r.Err)
	}
	return nil
}

// activity says what a node is still waiting for, or returns "" if it is ready.
func activity(m *api.NodeStatus) string {
	switch {
	case m == nil || m.Agent != "up":
		return "waiting for the agent"
	case m.Role == "witness" || m.Maintenance != "":
		return ""
	case m.Mysqld != raftfsm.MysqldRunning:
		return cmp.Or(m.Doing, "waiting for mysqld")
	case m.Role == "primary" && !m.ReadOnly, m.Role != "joining" && m.LagSeconds != nil && m.RebuildPercent == nil:
		return ""
	}
	return cmp.Or(m.Doing, "waiting for the server to take its role")
}

func (n *node) summary(self *api.NodeStatus, members int) string {
	text := fmt.Sprintf("%s is set up: %s at %s\n", self.Name, self.Role, short(self.Address))
	if members >= 3 {
		return text + "next: ha status\n"
	}
	text += fmt.Sprintf("Automatic failover needs three hosts. Run this on each of the others, with --witness if it has no server:\n"+
		"    ha setup --join %s\nIt asks for the secret, which is in %s here. Keep a copy of it away from the cluster.\n",
		short(self.Address), cmp.Or(n.cfg.SecretPath, configFile))
	if n.ShowSecret && members == 1 {
		text += "    " + n.cfg.Secret + "\n"
	}
	return text
}
