package e2e

import (
	"context"
	"database/sql"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/api/locate"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/lab/stage"
	"ha/lab/truth"
	"ha/mysqlctl/mysqltest"
)

// watchedLAN is the cluster on a lan as package truth sees it.
type watchedLAN struct {
	l      *lan
	client *api.Client
}

// lanNetwork connects from a lan, and is for clients only.
type lanNetwork struct {
	wire.Network
	l *lan
}

func (n lanNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return n.l.dial(ctx, addr)
}

// watch fails the test at its end if a mysqld was killed without a listed reason, or if the status
// has said ok when that was not true.
func (l *lan) watch() {
	l.Helper()
	cluster, err := locate.Find(locate.Options{Config: l.clientConfig()})
	l.must(err)
	id, err := wire.NewIdentity(wire.DeriveKeys(cluster.Secret), "client")
	l.must(err)
	id.Network = lanNetwork{l: l}
	client := &api.Client{HTTP: wire.HTTPClient(id), Addrs: cluster.Addrs}
	l.Cleanup(func() {
		client.HTTP.CloseIdleConnections()
		var logs []string
		for _, h := range l.hosts {
			logs = append(logs, filepath.Join(h.dir, "agent.log"))
		}
		if err := stage.CheckKills(logs); err != nil {
			l.Error(err)
		}
	})
	truth.During(l, watchedLAN{l, client})
}

func (w watchedLAN) Status(ctx context.Context) (st api.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, locate.DefaultTimeout)
	defer cancel()
	_, err = w.client.Get(ctx, api.PathStatus, &st)
	return st, err
}

func (w watchedLAN) Root(node string) (*sql.DB, error) {
	return sql.Open(mysqltest.Driver, "root@unix("+filepath.Join(w.l.hosts[node].dir, "mysqld.sock")+")/")
}

func (w watchedLAN) PIDs(node, kind string) []int {
	h := w.l.hosts[node]
	if kind == sandbox.KillAgent {
		return processesWith("agent\x00--config\x00" + h.dir + "/")
	}
	return h.servers()
}

// alwaysOK is a cluster whose status never changes.
type alwaysOK struct {
	*stage.Stage
	said api.Status
}

func (c alwaysOK) Status(context.Context) (api.Status, error) { return c.said, nil }

// The status is not ok while the agent of a node under maintenance is down, because that leaves no
// quorum without the primary. A status that stayed ok through this and worse would be caught.
func TestStatusIsTrue(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.2.42.0")
	st := e.healthy()
	liar := truth.Start(alwaysOK{e.Stage, st})
	defer func() { _ = liar.Stop() }()
	e.wait(7 * time.Second)
	if err := liar.Err(); err != nil {
		t.Fatalf("on a healthy cluster: %v", err)
	}
	caught := func(claims ...string) {
		t.Helper()
		e.eventually(time.Minute, "the false ok is noticed", func() (bool, string) {
			said := ""
			if err := liar.Err(); err != nil {
				said = err.Error()
			}
			return !slices.ContainsFunc(claims, func(c string) bool { return !strings.Contains(said, c) }), said
		})
	}
	var others []string
	for _, n := range st.Nodes {
		if n.Name != st.Primary {
			others = append(others, n.Name)
		}
	}

	e.ha("maintenance", others[0], "on")
	e.healthy()
	e.kill(others[0], sandbox.KillAgent)
	e.eventually(20*time.Second, coded.CodeNoFailover, func() (bool, string) {
		now := e.status()
		named := slices.ContainsFunc(now.Issues, func(i api.Issue) bool { return i.Code == coded.CodeNoFailover })
		return now.Health == api.HealthDegraded && named && now.Verdict.HostDies.Not != "", string(now.Health)
	})
	caught("a majority of the voters", "enough ackers")

	e.start(others[0])
	e.kill(others[0], sandbox.KillMysqld)
	e.kill(others[1], sandbox.KillHost)
	caught("commits wait for acknowledgements", "a replica could take over")
	e.kill(st.Primary, sandbox.KillHost)
	caught("the primary, and only it")
}
