package routers

import (
	"context"
	"errors"
	"net"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ha/api"
	"ha/api/routing"
	"ha/internal/wait"
)

// router is the connection of one router. Queuing a message never blocks: a view that has not been sent yet is replaced.
type router struct {
	raw      net.Conn
	conn     *routing.Conn[routing.FromRouter, routing.FromAgent]
	host     string
	maxLag   time.Duration
	protocol int

	status    atomic.Pointer[api.RouterStatus]
	done      atomic.Uint64 // the ID of the last step that it has finished
	refreshed atomic.Uint64 // the last request for its status that it has answered
	progress  chan struct{} // signals a change of done
	gone      chan struct{} // closed when the connection has ended
	queued    chan struct{} // signals that next is due

	mu        sync.Mutex
	next      routing.FromAgent
	view      routing.View // the last one queued
	sentAt    time.Time
	survey    routing.SurveyRequest // what the router waits for
	refresh   uint64                // the last request for its status
	owesSince time.Time             // the time of the first such request that is unanswered
	// catalogs are all sent, because each may be the only one with some object. The deadline for sending limits them.
	catalogs   []edition
	hasCatalog bool // one has been queued
}

// greet reads a router's first message.
func greet(raw net.Conn) (*router, error) {
	r := &router{raw: raw, conn: routing.ToRouter(raw), progress: make(chan struct{}, 1), gone: make(chan struct{}), queued: make(chan struct{}, 1)}
	r.host, _, _ = net.SplitHostPort(raw.RemoteAddr().String())
	m, err := r.conn.Receive()
	if err != nil {
		return nil, err
	}
	if m.Status == nil {
		return nil, errors.New("the first message has no status")
	}
	r.maxLag, r.protocol = m.MaxLag, m.Protocol
	r.setStatus(m.Status)
	return r, nil
}

func (r *router) setStatus(st *api.RouterStatus) {
	st.Host = r.host
	r.status.Store(st)
}

// run exchanges messages until the connection fails. It signals surveys when the router asks for one.
func (r *router) run(ctx context.Context, surveys chan<- struct{}, commits *resolver) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer close(r.gone)
	go r.send()
	for {
		m, err := r.conn.Receive()
		if err != nil {
			return err
		}
		if m.Status != nil {
			r.setStatus(m.Status)
		}
		if m.Refreshed != 0 {
			r.refreshed.Store(m.Refreshed)
		}
		if m.Done != 0 {
			r.done.Store(m.Done)
			wait.Signal(r.progress)
		}
		for _, q := range m.Questions {
			commits.ask(ctx, q, r.queueAnswer)
		}
		if m.Survey.ID != 0 {
			r.mu.Lock()
			r.survey.Add(m.Survey)
			r.mu.Unlock()
			wait.Signal(surveys)
		}
	}
}

func (r *router) send() {
	for {
		select {
		case <-r.gone:
			return
		case <-r.queued:
		}
		if r.conn.Send(r.takeMessage()) != nil {
			_ = r.raw.Close()
			return
		}
	}
}

func (r *router) takeMessage() routing.FromAgent {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.next
	r.next, r.sentAt = routing.FromAgent{}, time.Now()
	if len(r.catalogs) > 0 && r.view.Cluster.ID != "" {
		if m.View == nil && m.Step == nil { // these must not wait for a large catalog
			m.Catalog = r.catalogs[0].message()
			r.catalogs = slices.Delete(r.catalogs, 0, 1)
		}
		wait.Signal(r.queued)
	}
	return m
}

// queueCatalog queues a catalog if it has changed or is the first.
func (r *router) queueCatalog(e edition, changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if changed || !r.hasCatalog {
		r.catalogs, r.hasCatalog = append(r.catalogs, e), true
		wait.Signal(r.queued)
	}
}

// queueView queues a view if it has changed, a step if there is one, and otherwise a heartbeat if one is due.
// executed goes with the next message.
func (r *router) queueView(view routing.View, step *routing.Step, executed string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !reflect.DeepEqual(view, r.view) {
		r.view, r.next.View = view, &view
	}
	r.next.Executed = executed
	if step != nil {
		r.next.Step = step
	}
	if r.next.View != nil || step != nil || time.Since(r.sentAt) > routing.Heartbeat-wait.Beat/2 {
		wait.Signal(r.queued)
	}
}

func (r *router) queueAnswer(a routing.Answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next.Answers = append(r.next.Answers, a)
	wait.Signal(r.queued)
}

func (r *router) takeSurveyRequest() (request routing.SurveyRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	request, r.survey = r.survey, request
	return request
}

func (r *router) queueSurvey(s routing.Survey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next.Survey != nil { // s would also be taken as the answer about the sessions of the unsent one
		s = routing.Survey{ID: s.ID, Err: "the router reads its answers too slowly"}
	}
	r.next.Survey = &s
	wait.Signal(r.queued)
}
