package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/agent/notify"
	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/internal/wait"
)

// inbox is a webhook.
type inbox struct {
	*e2e
	mu  sync.Mutex
	all []notify.Message
}

// notified configures all agents to notify this test's webhook.
func (e *e2e) notified(more string) *inbox {
	e.Helper()
	in := &inbox{e2e: e}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m notify.Message
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		in.mu.Lock()
		defer in.mu.Unlock()
		in.all = append(in.all, m)
	}))
	e.Cleanup(srv.Close)
	for _, n := range e.Nodes {
		f, err := os.OpenFile(filepath.Join(e.NodeDir(n.Name), "ha.toml"), os.O_APPEND|os.O_WRONLY, 0)
		if err == nil {
			_, err = fmt.Fprintf(f, "\n[notify]\nwebhook = %q\n%s", srv.URL+"/hook", more)
			_ = f.Close()
		}
		if err != nil {
			e.Fatal(err)
		}
		e.kill(n.Name, sandbox.KillAgent)
		e.start(n.Name)
		e.healthy()
	}
	// Events from before notifications began are not sent.
	e.eventually(30*time.Second, "the coordinator has begun to tell", func() (bool, string) {
		self, err := e.self()
		if err != nil {
			return false, err.Error()
		}
		page := self.State.SharedRecord("notify")
		return self.Leader != "" && notify.ParseOutbox(page.Text).By == string(self.Leader), page.Text
	})
	return in
}

// self returns an agent's view of itself and of the cluster's state.
func (e *e2e) self() (self api.Self, err error) {
	cluster, err := e.Cluster()
	if err != nil {
		return self, err
	}
	client, err := cluster.Client()
	if err != nil {
		return self, err
	}
	ctx, cancel := context.WithTimeout(e.Context(), time.Second)
	defer cancel()
	_, err = client.Get(ctx, api.PathSelf, &self)
	return self, err
}

func (in *inbox) messages(event notify.Event, code, node string) (out []notify.Message) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, m := range in.all {
		if m.Event == event && m.Code == code && m.Node == node {
			out = append(out, m)
		}
	}
	return out
}

func (in *inbox) await(event notify.Event, code, node string) notify.Message {
	in.Helper()
	const bound = 60 * time.Second
	began := time.Now()
	in.eventually(bound, fmt.Sprintf("a notification: %s %s %s", event, code, node), func() (bool, string) {
		if len(in.messages(event, code, node)) > 0 || time.Since(began) < bound-time.Second {
			return len(in.messages(event, code, node)) > 0, ""
		}
		self, err := in.self() // the agents' state, to explain a missing notification
		in.mu.Lock()
		defer in.mu.Unlock()
		return false, fmt.Sprintf("%v; phase %s, leader %s, events %+v, page %s (%v)", in.all, self.State.Phase, self.Leader, self.State.Events, self.State.SharedRecord("notify").Text, err)
	})
	return in.messages(event, code, node)[0]
}

// A failover, and a mysqld that stays down while the coordinator dies, are each notified once.
func TestNotify(t *testing.T) {
	e := newE2E(t, "127.0.131.0")
	e.healthy()
	in := e.notified("after = \"3s\"\n")
	before := e.healthy()

	at := time.Now()
	e.kill(before.Primary, sandbox.KillMysqld)
	first := e.takenOver(before.Primary, at, 20*time.Second)
	m := in.await(notify.Failover, coded.CodeFailover, first.Server)
	t.Logf("notified %s after the failover: %s", time.Since(first.At).Round(time.Millisecond), m.Text)
	if m.Former != before.Primary || m.Primary != first.Server || m.Outage <= 0 {
		t.Errorf("%+v", m)
	}

	st := e.healthy()
	down := ""
	for _, n := range st.Nodes {
		if n.Name != st.Primary && n.Name != st.Coordinator {
			down = n.Name
		}
	}
	e.restartShowsProgress(down)
	e.ha("mysqld", "stop", down)
	m = in.await(notify.Appeared, "HA-MYSQLD-DOWN", down)
	t.Log(m.Text)
	e.kill(st.Coordinator, sandbox.KillAgent)
	e.awaitOtherCoordinator(st.Coordinator, 10*time.Second)
	e.start(st.Coordinator)
	e.ha("mysqld", "start", down)
	m = in.await(notify.Gone, "HA-MYSQLD-DOWN", down)
	t.Log(m.Text)
	e.healthy()

	in.mu.Lock()
	defer in.mu.Unlock()
	sent, again := map[string]string{}, 0
	for _, m := range in.all {
		what := fmt.Sprint(m.Event, m.Code, m.Node)
		switch id := sent[what]; id {
		case "":
			sent[what] = m.ID
		case m.ID:
			again++
		default:
			t.Errorf("%s was sent as %s and as %s", what, id, m.ID)
		}
	}
	if again > 1 { // the coordinator may die before it records a delivery
		t.Errorf("%d messages came again", again)
	}
	if t.Failed() {
		for _, m := range in.all {
			t.Logf("%s by %s: %s", m.ID, m.By, m.Text)
		}
	}
	e.check()
}

// restartShowsProgress restarts a replica, and checks that the status shows that as planned work.
func (e *e2e) restartShowsProgress(node string) {
	e.Helper()
	ctx, cancel := context.WithCancel(e.Context())
	defer cancel()
	var shown bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for !shown && wait.Sleep(ctx, 50*time.Millisecond) {
			st, _ := e.Stage.Status(ctx)
			shown = slices.ContainsFunc(st.Progress, func(p api.Progress) bool { return strings.HasPrefix(p.Text, node+" is restarting") })
		}
	})
	e.ha("mysqld", "restart", node)
	cancel()
	if wg.Wait(); !shown {
		e.Errorf("the restart of %s was not shown as progress", node)
	}
	e.healthy()
}
