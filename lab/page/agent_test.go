package page_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"ha/agent/monitor/web"
	"ha/api"
	"ha/health/status"
	"ha/raftfsm"
)

const token = "t0ken"

// agent serves the page and the responses that a test sets.
type agent struct {
	t      *testing.T
	addr   string
	status atomic.Pointer[api.Status]
	events atomic.Pointer[[]raftfsm.Event]
	// wrap, if set, wraps the handler.
	wrap func(http.Handler) http.Handler
	stop func()
}

func serve(t *testing.T, st api.Status, events []raftfsm.Event) *agent {
	t.Helper()
	a := &agent{t: t, addr: "127.0.0.1:0", stop: func() {}}
	a.status.Store(&st)
	a.events.Store(&events)
	a.start()
	t.Cleanup(func() { a.stop() })
	return a
}

// start starts serving, on the previous address if there was one.
func (a *agent) start() {
	a.t.Helper()
	l, err := (&net.ListenConfig{}).Listen(a.t.Context(), "tcp", a.addr)
	if err != nil {
		a.t.Fatal(err)
	}
	a.addr = l.Addr().String()
	h := web.New(web.Config{Token: func() string { return token }, Log: slog.New(slog.DiscardHandler), Metrics: http.NotFoundHandler(),
		Node:   func() web.Node { return web.Node{} },
		Status: func(context.Context) (api.Status, error) { return *a.status.Load(), nil },
		Events: func() api.Events { return api.Events{Events: *a.events.Load(), Source: "n2"} }}).Handler()
	if a.wrap != nil {
		h = a.wrap(h)
	}
	s := &http.Server{Handler: h, ReadHeaderTimeout: time.Second}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = s.Serve(l)
	}()
	a.stop = func() {
		_ = s.Close()
		<-ended
	}
}

// url has the credential in it, as a bookmark may.
func (a *agent) url() string { return "http://monitor:" + token + "@" + a.addr + "/" }

// recorded reads one of the statuses in testdata/status.
func recorded(t *testing.T, name string) api.Status {
	t.Helper()
	text, err := os.ReadFile("../../testdata/status/" + name + ".json")
	if err != nil {
		t.Fatal(err)
	}
	var st api.Status
	if err := json.Unmarshal(text, &st); err != nil {
		t.Fatal(err)
	}
	return judged(st)
}

// judged returns the status with the verdict that an agent draws from it.
func judged(st api.Status) api.Status {
	s := raftfsm.State{Policy: raftfsm.DefaultPolicy(), K: st.Acks}
	for _, n := range st.Nodes {
		id := raftfsm.NodeID(n.ID)
		s.Members = append(s.Members, raftfsm.Member{ID: id, Name: n.Name, Witness: n.Role == "witness"})
		if n.Name == st.Primary {
			s.Primary = id
		}
		if slices.Contains(st.AckSet, n.Name) {
			s.Ackers = append(s.Ackers, raftfsm.Acker{Node: id})
		}
	}
	st.Verdict = nil
	st = status.Complete(&s, st)
	return st
}

// history is that of a cluster whose epoch 3 began with the death of n2, that long ago.
func history(ago time.Duration) []raftfsm.Event {
	at := func(before time.Duration) int64 { return time.Now().Add(-ago - before).UnixMilli() }
	return []raftfsm.Event{
		{Index: 2, At: at(9 * 24 * time.Hour), Kind: raftfsm.CmdBootstrap, Text: "cluster e77b1ad2890d34a2 founded"},
		{Index: 9, At: at(9*24*time.Hour - time.Second), Epoch: 1, Kind: raftfsm.CmdSettle, Text: "n1 is the primary of epoch 1"},
		{Index: 52, At: at(50*time.Hour + 95*time.Millisecond), Epoch: 1, Kind: raftfsm.CmdRevoke, Text: "closing epoch 1: switchover to n2"},
		{Index: 55, At: at(50 * time.Hour), Epoch: 2, Kind: raftfsm.CmdSettle, Text: "n2 is the primary of epoch 2", Outage: 95},
		{Index: 70, At: at(141 * time.Millisecond), Epoch: 2, Kind: raftfsm.CmdRevoke, Text: "closing epoch 2: mysqld of n2 is gone"},
		{Index: 71, At: at(60 * time.Millisecond), Epoch: 3, Kind: raftfsm.CmdPromote, Text: "promoting n1 for epoch 3, 1 acknowledgement of n2 n3"},
		{Index: 72, At: at(0), Epoch: 3, Kind: raftfsm.CmdSettle, Text: "n1 is the primary of epoch 3", Outage: 141},
	}
}

// failing adds that the primary of epoch 3 died that long ago.
func failing(events []raftfsm.Event, ago time.Duration) []raftfsm.Event {
	return append(events, raftfsm.Event{Index: 90, At: time.Now().Add(-ago).UnixMilli(), Epoch: 3, Kind: raftfsm.CmdRevoke, Text: "closing epoch 3: mysqld of n1 is gone"})
}
