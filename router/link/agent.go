package link

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"time"

	"ha/api"
	"ha/api/routing"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/internal/wire"
)

const (
	dialTimeout = 3 * time.Second
	// The delay between attempts to connect grows from firstRetry to lastRetry.
	firstRetry = 50 * time.Millisecond
	lastRetry  = time.Second

	credentialHint = "write the output of `ha router credential`, from an agent's host, to the file"
)

// event is a message from an agent, or the error that ended a connection or an attempt to connect.
type event struct {
	routing.FromAgent
	from *agent
	err  error
}

// agent is the connection to one address. Queuing a message never blocks.
type agent struct {
	cfg    *Config
	addr   string
	stop   context.CancelFunc
	queued chan struct{} // signals that next is due

	mu           sync.Mutex
	hangUp       context.CancelCauseFunc // nil while there is no connection
	next         routing.FromRouter
	status       *api.RouterStatus
	lastSurvey   uint64
	surveys      map[uint64]chan routing.Survey // the callers that wait, by ID
	protocol     int                            // the agent's, from its last view
	lastQuestion uint64
	questions    map[uint64]chan routing.Outcome // by ID; closed when the connection ends
}

func newAgent(cfg *Config, addr string, status *api.RouterStatus, stop context.CancelFunc) *agent {
	return &agent{cfg: cfg, addr: addr, status: status, stop: stop, queued: make(chan struct{}, 1), surveys: map[uint64]chan routing.Survey{},
		questions: map[uint64]chan routing.Outcome{}}
}

func readCredential(path string) (wire.Credential, error) {
	text, err := config.ReadPrivate(path, credentialHint)
	if err != nil {
		return wire.Credential{}, coded.Usage("credential file: %w", err)
	}
	c, err := wire.ParseCredential(string(text))
	if err != nil {
		return c, coded.Usage("credential file: %s: %w: %s", path, err, credentialHint)
	}
	return c, nil
}

// badCredential reports whether the credential was refused or could not be read.
func badCredential(err error) bool {
	return errors.Is(err, wire.ErrWrongCredential) || errors.As(err, new(*coded.Error))
}

// run connects again and again until ctx ends.
func (a *agent) run(ctx context.Context, events chan<- event) {
	deliver := func(e event) {
		e.from = a
		select {
		case events <- e:
		case <-ctx.Done():
		}
	}
	var logs wire.LogThrottle
	for failures := 1; ; failures++ {
		messages := 0
		err := a.exchange(ctx, func(m routing.FromAgent) {
			deliver(event{FromAgent: m})
			messages++
			if messages == 2 && failures > 1 { // the first message may be refused
				a.cfg.Log.Info("reconnected to the agent", "agent", a.addr)
				failures = 1
			}
		})
		if ctx.Err() != nil {
			return
		}
		deliver(event{err: err})
		if badCredential(err) {
			if logs.Allow("credential") {
				a.cfg.Log.Error("the credential is not valid, for example after `ha secret rotate`: "+credentialHint+""+
					"; restart the router only if it reads a copy, as under systemd",
					"agent", a.addr, "file", a.cfg.CredentialFile, "err", err)
			}
		} else if logs.Allow("connection") {
			a.cfg.Log.Warn("cannot use an agent", "agent", a.addr, "err", err)
		}
		if !wait.Sleep(ctx, wait.Backoff(failures, firstRetry, lastRetry)) {
			return
		}
	}
}

// exchange opens one connection, and returns why it has ended.
func (a *agent) exchange(ctx context.Context, received func(routing.FromAgent)) error {
	credential, err := readCredential(a.cfg.CredentialFile)
	if err != nil {
		return err
	}
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	raw, err := credential.Dial(dialing, a.cfg.Names, a.addr)
	cancel()
	if err != nil {
		return err
	}
	ctx, hangUp := context.WithCancelCause(ctx)
	defer hangUp(nil)
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	conn := routing.ToAgent(raw)
	a.queue(func(m *routing.FromRouter) {
		a.hangUp, *m = hangUp, routing.FromRouter{Protocol: routing.Protocol, Status: a.status, MaxLag: a.cfg.MaxLag}
	})
	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() { hangUp(a.send(ctx, conn)) })
	defer a.closed()
	for {
		m, err := conn.Receive()
		if err != nil {
			hangUp(err)
			return context.Cause(ctx)
		}
		if m.Survey != nil {
			a.answered(*m.Survey)
		}
		a.resolved(m)
		received(m)
	}
}

func (a *agent) send(ctx context.Context, conn *routing.Conn[routing.FromAgent, routing.FromRouter]) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.queued:
		}
		a.mu.Lock()
		m := a.next
		a.next = routing.FromRouter{}
		if n := fitting(m.Questions); len(m.Questions) > n {
			m.Questions, a.next.Questions = m.Questions[:n], m.Questions[n:]
			wait.Signal(a.queued)
		}
		a.mu.Unlock()
		if err := conn.Send(m); err != nil {
			return err
		}
	}
}

// queue lets fill add to the next message, under a.mu, and has that message sent.
func (a *agent) queue(fill func(*routing.FromRouter)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fill(&a.next)
	wait.Signal(a.queued)
}

// report sends the status if it has changed, and otherwise a heartbeat.
func (a *agent) report(status *api.RouterStatus) {
	a.queue(func(m *routing.FromRouter) {
		if !reflect.DeepEqual(status, a.status) {
			a.status, m.Status = status, status
		}
	})
}

// refuse ends the connection to the wrong agent. The switchovers of another cluster must not wait for this router.
func (a *agent) refuse(why error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.hangUp != nil {
		a.hangUp(why)
	}
}

// connectionLost answers the surveys that no agent will answer.
const connectionLost = "the connection was lost"

func (a *agent) closed() {
	a.mu.Lock()
	last := a.lastSurvey
	a.hangUp = nil
	for _, waiting := range a.questions {
		close(waiting)
	}
	clear(a.questions)
	a.mu.Unlock()
	a.answered(routing.Survey{ID: last, Err: connectionLost})
}

func (a *agent) survey(ctx context.Context, sessions []uint32) (routing.Survey, error) {
	answer := make(chan routing.Survey, 1)
	a.queue(func(m *routing.FromRouter) {
		if a.hangUp == nil {
			answer <- routing.Survey{Err: connectionLost}
			return
		}
		a.lastSurvey++
		a.surveys[a.lastSurvey] = answer
		m.Survey.Add(routing.SurveyRequest{ID: a.lastSurvey, Sessions: sessions})
	})
	select {
	case <-ctx.Done():
		return routing.Survey{}, ctx.Err()
	case s := <-answer:
		if s.Err != "" {
			return s, errors.New(s.Err)
		}
		return s, nil
	}
}

func (a *agent) answered(s routing.Survey) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, waiting := range a.surveys {
		if id <= s.ID {
			waiting <- s
			delete(a.surveys, id)
		}
	}
}
