package commits

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api/routing"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// host replaces the cluster and the node around a real server.
type host struct {
	component.Cluster
	component.Node
	*Service
	now raftfsm.State
}

func (h *host) CachedState() raftfsm.State { return h.now }
func (h *host) Report() raftfsm.Report     { return raftfsm.Report{LeaseEpoch: h.now.Epoch} }

func newHost(t *testing.T, id raftfsm.NodeID, n *mysqltest.Node) *host {
	h := new(host)
	h.Service = New(&component.Env{ID: id, Cluster: h, Log: mysqltest.Logger(t)}, nil)
	h.env.SetNode(&component.LocalNode{Node: h, Admin: n.Server})
	t.Cleanup(h.relay.close)
	return h
}

func (h *host) promote(id raftfsm.NodeID, n *mysqltest.Node) {
	s, st := &h.now, n.MustStatus()
	s.Epoch, s.Primary, s.Floor, s.Phase = s.Epoch+1, id, st.Executed, raftfsm.PhaseSettled
	s.History = append(s.History, raftfsm.EpochRecord{Epoch: s.Epoch, Primary: id, UUID: st.ServerUUID})
	h.observe(new(s.Clone()))
}

// TestRealLogs asks the crashed server a, its replica b, and b's replica c about the same commits.
func TestRealLogs(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	ctx, a, b, c := mysqltest.Ctx(t, 2*time.Minute), mysqltest.Primary(t, 0, nodes[:2]...), nodes[1], nodes[2]
	must(t, c.Replica.Follow(ctx, b.Source(), false))
	a.Exec("CREATE TABLE app.m (v INT) ENGINE=MyISAM")
	b.Exec("SET GLOBAL relay_log_purge = OFF")
	var hosts []*host
	for i, id := range []raftfsm.NodeID{"a", "b", "c"} {
		hosts = append(hosts, newHost(t, id, nodes[i]))
		hosts[i].promote("a", a)
	}
	const insert = "INSERT INTO app.t (v) VALUES (REPEAT('x', 1000))"
	compress := mysqltest.ByFlavor(t, "SET binlog_transaction_compression = ", "SET GLOBAL log_bin_compress = ")
	cases := []struct {
		statements, want string
		id               uint32
	}{
		{statements: compress + "ON;BEGIN;" + insert + ";SAVEPOINT s;" + insert + ";COMMIT", want: "committed"},
		{statements: compress + "OFF;" + insert, want: "committed"},
		{statements: compress + "OFF;BEGIN;" + strings.Repeat(insert+";", shortTail/1000) + "COMMIT", want: "committed"},
		{statements: insert + ";" + insert, want: "several"},
		{statements: "XA START 'x';" + insert + ";XA END 'x';XA PREPARE 'x';XA COMMIT 'x'", want: "several"},
		{statements: "INSERT INTO app.m VALUES (1)", want: "not a plain commit"},
		{statements: "CREATE TABLE app.u (v INT PRIMARY KEY)", want: "not a plain commit"},
		{statements: "BEGIN;" + insert, want: "rolled back"},
	}
	opened := time.Now()
	for i := range cases {
		session, err := a.Root.Conn(ctx)
		must(t, err)
		must(t, session.QueryRowContext(ctx, "SELECT CONNECTION_ID()").Scan(&cases[i].id))
		for statement := range strings.SplitSeq(cases[i].statements, ";") {
			_, err := session.ExecContext(ctx, statement)
			must(t, err)
		}
		mysqltest.DiscardSession(session)
		b.Exec("FLUSH LOCAL RELAY LOGS")
	}
	mysqltest.CaughtUp(t, a, b)
	mysqltest.CaughtUp(t, a, c)
	for i, h := range hosts {
		h.observe(h.state)
		paths, err := nodes[i].Replica.RelayPaths()
		must(t, err)
		h.relay.update(time.Now(), paths)
		must(t, nodes[i].Replica.ResetReplica(ctx))
	}
	a.Signal(syscall.SIGKILL)
	<-a.Process.Exited()
	must(t, a.Start(ctx))
	for i, h := range hosts {
		h.promote(h.env.ID, nodes[i])
		named := mysqltest.ByFlavor(t, nodes[i] != c, a.Version() >= "11.5")
		for _, tc := range cases {
			if !named {
				tc.want = whyIncomplete
			}
			got := describe(h.Resolve(ctx, routing.Commit{Server: "a", Epoch: 1, Connection: tc.id, Age: time.Since(opened)}))
			if !strings.Contains(got, tc.want) {
				t.Errorf("%s about %.80s: got %q, want %q", h.env.ID, tc.statements, got, tc.want)
			}
		}
	}
}

func TestNoAnswerBeforeTheEpochIsSettled(t *testing.T) {
	for _, s := range []raftfsm.State{
		{Epoch: 1, Primary: "b", Phase: raftfsm.PhaseSettled},
		{Epoch: 2, Primary: "b", Phase: raftfsm.PhasePromote},
		{Epoch: 2, Primary: "c", Phase: raftfsm.PhaseSettled},
	} {
		h := newHost(t, "b", new(mysqltest.Node))
		h.now, h.state = s, &s
		if h.awaitSettled(mysqltest.Ctx(t, time.Millisecond), 1) != nil {
			t.Errorf("answers in epoch %d of %s, phase %s", s.Epoch, s.Primary, s.Phase)
		}
	}
}

// replicaAgent reports what its server holds. Without any GTID, it does not answer.
type replicaAgent holding

func (a replicaAgent) RoundTrip(*http.Request) (*http.Response, error) {
	if a.GTIDs.IsEmpty() {
		return nil, errors.New("no answer")
	}
	w := httptest.NewRecorder()
	rpc.Reply(w, holding(a), nil)
	return w.Result(), nil
}

func TestTailHolder(t *testing.T) {
	for _, tc := range []struct {
		holds replicaAgent
		acker raftfsm.NodeID
		doubt bool
	}{
		{replicaAgent{ofA("1-5," + uuidB + ":1"), uuidB}, "c", false}, {replicaAgent{ofA("1-6"), uuidB}, "", true},
		{replicaAgent{ofA("1-5"), uuidA}, "", true}, {replicaAgent{}, "c", true}, {replicaAgent{}, "a", true},
	} {
		h := newHost(t, "b", new(mysqltest.Node))
		h.env.HTTP = &http.Client{Transport: tc.holds}
		h.now = raftfsm.State{Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}, {ID: "c", Address: "c:1"}}, Ackers: []raftfsm.Acker{{Node: tc.acker}}}
		if why := h.tailHolder(succession{node: "a", uuid: uuidA}, ofA("1-5")); (why != "") != tc.doubt {
			t.Errorf("%+v: got %q", tc, why)
		}
	}
}
