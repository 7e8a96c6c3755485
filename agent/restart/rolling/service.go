// Package rolling restarts the cluster's servers one at a time, with one switchover before the primary's turn.
// The progress is in the replicated state, and whichever agent is the coordinator takes the next step.
//
// plan.go checks the cluster and orders the nodes, and step.go chooses the next step. Package restart restarts each
// server.
package rolling

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/agent/restart"
	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	stepInterval = 300 * time.Millisecond
	// askTimeout limits one request to the agent of the node that is being restarted.
	askTimeout = 3 * time.Second
)

// Coordinator is this agent's coordinator, which leads only while the agent is the Raft leader.
type Coordinator interface {
	Snapshot() (s raftfsm.State, v raftfsm.View, leading bool)
	Switchover(ctx context.Context, in api.Ask) (api.Begun, error)
}

type service struct {
	component.Defaults
	env         *component.Env
	coordinator Coordinator
}

// New returns the component.
func New(env *component.Env, coordinator Coordinator) component.Component {
	return &service{env: env, coordinator: coordinator}
}

func (s *service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+api.PathRolling, rpc.Get(s.progress))
	mux.HandleFunc("POST "+api.PathRolling, rpc.Post(s.begin))
	mux.HandleFunc("POST "+api.PathRollingCancel, rpc.Post(s.cancel))
	mux.HandleFunc("GET "+api.PathRollingPlan, func(w http.ResponseWriter, r *http.Request) {
		plan, err := s.plan(r.Context(), r.URL.Query().Get("pending") == "true")
		rpc.Reply(w, plan, err)
	})
}

func (s *service) progress(ctx context.Context) (api.Rolling, error) {
	state := s.env.Cluster.CachedState()
	if r := api.RollingOf(&state); r.State == api.RollingRunning {
		return r, nil
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.StatusTimeout)
	defer cancel()
	state, err := s.env.Cluster.LatestState(ctx) // this node may not know that another restart has begun
	return api.RollingOf(&state), err
}

// begin records a plan as running. The request can be repeated.
func (s *service) begin(ctx context.Context, plan api.Rolling) (api.Rolling, error) {
	incomplete := func(n api.RollingNode) bool { return n.Process == "" }
	if plan.ID == "" || plan.Wait <= 0 || len(plan.Nodes) == 0 || slices.ContainsFunc(plan.Nodes, incomplete) {
		return plan, coded.Usage("the plan of the rolling restart is incomplete")
	}
	plan.State = api.RollingRunning
	if text, _ := json.Marshal(plan); len(text) > raftfsm.MaxSharedRecord/2 {
		for i := range plan.Nodes {
			plan.Nodes[i].Changes = nil // they are only for display
		}
	}
	return s.update(ctx, "began, requested by "+plan.By+": "+strings.Join(plan.Remaining(), ", "), func(r *api.Rolling) error {
		switch {
		case r.ID == plan.ID:
		case r.State == api.RollingRunning:
			return alreadyRunning(*r)
		default:
			*r = plan
		}
		return nil
	})
}

// cancelTimeout is shorter than the client's timeout, so that the client learns of a missing quorum.
const cancelTimeout = 4 * time.Second

// cancel prevents further steps. A restart of one node or a switchover that has begun is completed.
func (s *service) cancel(ctx context.Context, ask api.CancelRolling) (api.Rolling, error) {
	ctx, cancel := context.WithTimeout(ctx, cancelTimeout)
	defer cancel()
	return s.update(ctx, "was cancelled by "+ask.By, func(r *api.Rolling) error {
		if r.State == api.RollingRunning || r.State == api.RollingFailed {
			r.State, r.Doing = api.RollingCancelled, ""
		}
		return nil
	})
}

// update changes the record atomically. If anything has changed, it also records the event, unless that is empty.
func (s *service) update(ctx context.Context, event string, change func(*api.Rolling) error) (r api.Rolling, err error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.CoordinatorTimeout)
	defer cancel()
	var old api.Rolling
	err = s.env.Cluster.WriteSharedRecord(ctx, api.RollingRecord, func(text string) (string, error) {
		old, r = api.DecodeRolling(text), api.DecodeRolling(text)
		if err := change(&r); err != nil || reflect.DeepEqual(r, old) {
			return text, err
		}
		r.Revision = old.Revision + 1
		next, err := json.Marshal(r)
		return string(next), err
	})
	if err == nil && event != "" && r.Revision != old.Revision {
		s.env.Cluster.Record("the rolling restart " + event)
	}
	return r, err
}

func (s *service) Run(ctx context.Context) error {
	var timer waitTimer
	for ctx.Err() == nil {
		state, changed := s.env.Cluster.Watch()
		r := api.RollingOf(&state)
		if r.State != api.RollingRunning {
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}
		if _, _, leading := s.coordinator.Snapshot(); leading {
			s.advance(ctx, r, &timer)
		} else {
			timer = waitTimer{}
		}
		wait.Sleep(ctx, stepInterval)
	}
	return nil
}

// advance takes one step and records its result, unless the record has changed meanwhile.
func (s *service) advance(ctx context.Context, r api.Rolling, timer *waitTimer) {
	limited, cancel := context.WithTimeout(ctx, rpc.CoordinatorTimeout)
	defer cancel()
	c := restart.Survey(limited, s.env)
	if api.RollingOf(&c.State).Revision != r.Revision {
		return
	}
	err := step{Rolling: &r, cluster: c, askNode: s.askNode, switchover: s.coordinator.Switchover}.run(limited)
	why, isBlocked := errors.AsType[blocked](err)
	if waited := timer.measure(r, isBlocked, time.Now()); isBlocked {
		r.Doing, err = "waiting: "+string(why), nil
		if waited > r.Wait {
			err = coded.Failed("%s (waited %s)", why, r.Wait).WithHint("`ha status` shows the state of the nodes.")
		}
	}
	event := ""
	if err != nil {
		failure := coded.From(err)
		r.State = api.RollingFailed
		r.Doing = ""
		r.Error = &failure
		event = "stopped: " + failure.Msg
	} else if r.State == api.RollingDone {
		event = "is complete"
	}
	_, err = s.update(ctx, event, func(now *api.Rolling) error {
		if now.Revision == r.Revision {
			*now = r
		}
		return nil
	})
	if err != nil && ctx.Err() == nil {
		s.env.Log.Warn("cannot record the progress of the rolling restart; the step will be repeated", "err", err)
	}
}

func (s *service) askNode(ctx context.Context, m raftfsm.Member, ask api.AskMysqld) (api.MysqldDone, error) {
	return rpc.CallWithin[api.MysqldDone](ctx, askTimeout, s.env.HTTP, m.Address, api.PathMysqld, ask)
}
