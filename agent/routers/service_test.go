package routers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/component"
	"ha/agent/monitor/web"
	"ha/api"
	"ha/api/routing"
	"ha/internal/catalog"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/stored"
	"ha/raftfsm"
)

type fixedCluster struct{ component.Cluster }

func (fixedCluster) Watch() (raftfsm.State, <-chan struct{}) {
	return raftfsm.State{Cluster: "x"}, make(chan struct{})
}

func newService(t *testing.T, resolve func(context.Context, routing.Commit) routing.Outcome) *Service {
	s := New(&component.Env{ID: "a", Log: slog.New(slog.DiscardHandler), Cluster: fixedCluster{}}, nil, Sources{Resolve: resolve,
		Node: func() web.Node { return web.Node{} }, Trust: func(raftfsm.NodeID) routing.Trust { return routing.Trust{} }, Lost: func() []raftfsm.NodeID { return nil }})
	go s.publish(t.Context())
	return s
}

// connect adds a router that answers each message with the result of reply, and sends heartbeats.
func connect(t *testing.T, s *Service, protocol int, reply func(routing.FromAgent) routing.FromRouter) {
	near, far := net.Pipe()
	t.Cleanup(func() { _ = near.Close() })
	go s.serve(t.Context(), far)
	out, in := json.NewEncoder(near), json.NewDecoder(near)
	_ = out.Encode(routing.FromRouter{Protocol: protocol, Status: &api.RouterStatus{}})
	go func() {
		for wait.Sleep(t.Context(), routing.Heartbeat) {
			_, _ = near.Write([]byte("{}\n"))
		}
	}()
	messages := make(chan routing.FromAgent, 1000)
	go func() {
		defer close(messages)
		for m := (routing.FromAgent{}); in.Decode(&m) == nil; m = (routing.FromAgent{}) {
			messages <- m
		}
	}()
	go func() {
		for m := range messages {
			_ = out.Encode(reply(m))
		}
	}()
	synctest.Wait()
}

func TestDrain(t *testing.T) {
	for name, c := range map[string]struct {
		protocol     int
		frozen       bool // there is also a router that answers nothing
		locked, took time.Duration
		steps        string
	}{
		"no locks":                   {1, false, 0, 0, "LPH"},
		"a lock":                     {1, false, 5 * time.Second, 5 * time.Second, "LLPH"},
		"a lock that stays":          {1, false, time.Hour, 10 * time.Second, "LPH"},
		"an old router":              {0, false, time.Hour, 0, "PH"},
		"a frozen router":            {1, true, 0, 2 * time.Second, "LPH"},
		"a frozen router and a lock": {1, true, 5 * time.Second, 5 * time.Second, "LLPH"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, began, steps := newService(t, nil), time.Now(), ""
			connect(t, s, c.protocol, func(m routing.FromAgent) routing.FromRouter {
				switch {
				case m.Step == nil:
					return routing.FromRouter{Refreshed: m.Refresh}
				case m.Step.Locks:
					steps += "L"
					time.Sleep(min(c.locked-time.Since(began), m.Step.Within))
				case m.Step.Hold:
					steps += "H"
				default:
					steps += "P"
				}
				return routing.FromRouter{Done: m.Step.ID}
			})
			if c.frozen {
				connect(t, s, 1, func(routing.FromAgent) routing.FromRouter { return routing.FromRouter{} })
			}
			for drained := false; !drained; {
				drained = s.Drain(t.Context(), 1, 1, 10*time.Second-time.Since(began), 2*time.Second)
			}
			if took := time.Since(began).Round(100 * time.Millisecond); took != c.took || steps != c.steps {
				t.Errorf("%s: %s in %v", name, steps, took)
			}
		})
	}
}

func TestQuestionsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls, answers atomic.Int64
		s := newService(t, func(ctx context.Context, _ routing.Commit) routing.Outcome {
			calls.Add(1)
			<-ctx.Done()
			return routing.Outcome{}
		})
		questions := make([]routing.Question, maxResolving+10)
		connect(t, s, 1, func(m routing.FromAgent) (reply routing.FromRouter) {
			answers.Add(int64(len(m.Answers)))
			reply.Questions, questions = questions, nil
			return reply
		})
		atOnce := calls.Load()
		if time.Sleep(resolveTimeout + time.Second); atOnce != maxResolving || answers.Load() != maxResolving+10 {
			t.Errorf("%d calls at once, %d answers", atOnce, answers.Load())
		}
	})
}

func TestCatalogIsPushed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type server struct {
			objects int
			missed  bool
			err     error
		}
		var now atomic.Pointer[server]
		now.Store(&server{})
		s, got := newService(t, nil), make(chan string, 100)
		s.readCatalog = func(context.Context, bool) (r stored.Reading, err error) {
			for i := range now.Load().objects {
				r.Objects = append(r.Objects, catalog.Object{Name: strconv.Itoa(i), OnWrite: catalog.LeavesState})
			}
			if now.Load().missed {
				r.MissedSince = time.Now().Add(-time.Second)
			}
			return r, now.Load().err
		}
		go s.watchCatalog(t.Context())
		join := func(protocol int) {
			connect(t, s, protocol, func(m routing.FromAgent) routing.FromRouter {
				if c := m.Catalog; c != nil {
					got <- fmt.Sprint(c.Epoch, len(c.Objects), c.Missed, c.Vanished, c.Err)
				}
				return routing.FromRouter{}
			})
		}
		second := func() { time.Sleep(time.Second) }
		for _, c := range []struct {
			name   string
			server server
			do     func()
			want   string
		}{
			{"a replica", server{}, func() { join(0); join(1) }, ""},
			{"promoted", server{objects: 1}, func() { s.Promoted(2, 0) }, "2 1 0s 0s"},
			{"unchanged", server{objects: 1}, second, ""},
			{"dropped", server{}, second, "2 0 0s 2s"},
			{"missed", server{missed: true}, second, "2 0 1s 0s"},
			{"crashed", server{err: mysqlctl.ErrNotRunning}, func() { time.Sleep(5 * time.Second) }, ""},
			{"another router", server{}, func() { join(1) }, "2 0 0s 5s"},
			{"one failure", server{err: errors.New("x")}, second, ""},
			{"more failures", server{err: errors.New("x")}, second, "2 0 0s 6.1sx,2 0 0s 6.1sx"},
		} {
			now.Store(&c.server)
			c.do()
			var all []string
			for synctest.Wait(); len(got) > 0; {
				all = append(all, <-got)
			}
			if strings.Join(all, ",") != c.want {
				t.Errorf("%s: %q", c.name, all)
			}
		}
	})
}

func TestUnsentCatalogsFollowTheView(t *testing.T) {
	var r router
	r.queueCatalog(edition{missedSince: time.Now().Add(-time.Second)}, true)
	r.queueCatalog(edition{}, true)
	early := r.takeMessage()
	r.queueView(routing.View{Cluster: routing.Cluster{ID: "x"}}, nil, "")
	if early.Catalog != nil || r.takeMessage().View == nil || r.takeMessage().Catalog.Missed == 0 || r.takeMessage().Catalog == nil {
		t.Error("want the view, and then both catalogs")
	}
}
