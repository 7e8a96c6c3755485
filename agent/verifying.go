package agent

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"ha/agent/coordinator"
	"ha/api"
	"ha/api/stream"
	"ha/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
	"ha/verify"
)

const (
	// verifyIdle is how long the connections for comparisons stay open.
	verifyIdle = time.Minute
	// reignEvery is how often it is looked whether the primary is still the same.
	reignEvery = time.Second
)

// dataReader keeps a way to mysqld for comparisons, apart from the node's own: what they
// read takes long, and orders must not wait for it.
type dataReader struct {
	a *Agent

	mu    sync.Mutex
	own   *mysqlctl.Server // one for good: each watches its mysqld for as long as that lives
	up    bool             // it is connected
	users int
	idle  *time.Timer
}

// open gives the way; free says that it is not used any more.
func (d *dataReader) open(ctx context.Context) (own *mysqlctl.Server, free func(), err error) {
	if why := d.a.noCopying(); why != "" {
		return nil, nil, coded.Busy("%s cannot be read: %s", d.a.cfg.Name, why)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.own == nil {
		s := d.a.fsm.State()
		d.own = mysqlctl.New(d.a.mysqldConfig(s.AgentPassword), d.a.log)
	}
	if !d.up || !d.own.Alive() { // there may be another mysqld
		found, err := d.own.Adopt(ctx)
		if err == nil && !found {
			err = mysqlctl.ErrNotRunning
		}
		if err != nil {
			return nil, nil, coded.Failed("connect to mysqld of %s: %w", d.a.cfg.Name, errors.Join(err, d.own.Close()))
		}
		d.up = true
	}
	if d.idle != nil {
		d.idle.Stop()
	}
	d.users++
	return d.own, d.free, nil
}

func (d *dataReader) free() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.users--; d.users == 0 {
		d.idle = time.AfterFunc(verifyIdle, d.close)
	}
}

func (d *dataReader) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.users == 0 && d.up {
		_ = d.own.Close()
		d.up = false
	}
}

// compare serves the comparison of data.
func (d *dataReader) compare(ctx context.Context, q api.AskVerify, say func(api.VerifyNote)) {
	note := func(api.VerifyResult) {}
	if w := d.a.integrity.Load(); w != nil {
		c := w.BeginComparison()
		note = func(result api.VerifyResult) {
			s := d.a.fsm.State()
			noteComparison(c, &s, q, result)
		}
	}
	result, err := d.a.compareData(ctx, d, q, say)
	if err != nil {
		e := stream.ErrorNote(err)
		say(api.VerifyNote{Error: &e})
		return
	}
	note(result)
	say(api.VerifyNote{Result: &result})
}

// compareData compares this primary's data with others', for as long as it reigns.
func (a *Agent) compareData(ctx context.Context, d *dataReader, q api.AskVerify, say func(api.VerifyNote)) (api.VerifyResult, error) {
	s := a.fsm.State().Received()
	if s.Primary != a.id || s.Phase != raftfsm.PhaseSettled {
		return api.VerifyResult{}, coded.Busy("%s is not the settled primary now", a.cfg.Name).WithHint("try again when `ha status` shows one")
	}
	c := verify.Comparer{Primary: a.cfg.Name, Tables: q.Tables, Share: q.Share, Tell: say}
	var open []api.Difference
	if o := s.Outside; o != nil && q.Outside {
		f, err := outsideReference(ctx, o, q)
		switch {
		case err == nil:
			defer f.Close()
			c.Primary, c.Own = o.Address(), f
		case q.User != "":
			return api.VerifyResult{}, coded.Refused(coded.CodeNotReady, "%w", err).WithHint(accountHint)
		default: // the nodes can still be compared with each other
			open = append(open, api.Difference{Node: a.cfg.Name, Object: "the source", Text: err.Error() + ": " + accountHint})
		}
	}
	inside := c.Own == nil
	members := slices.DeleteFunc(s.DataMembers(), func(m raftfsm.Member) bool { return m.Follower }) // they may be late or lack rows on purpose
	if len(q.Nodes) > 0 {
		members = nil
		for _, name := range q.Nodes {
			m, err := coordinator.FindNode(&s, name)
			if err != nil {
				return api.VerifyResult{}, err
			}
			if m.Witness || m.ID == a.id && inside && open == nil {
				return api.VerifyResult{}, coded.Usage("%s is the primary or a witness: others are compared with the primary", m.Name)
			}
			members = append(members, m)
		}
	}
	for _, m := range members {
		if m.ID != a.id || !inside {
			c.Others = append(c.Others, verify.Remote{Name: m.Name, Addr: m.Address, Client: a.streams})
		}
	}
	if len(c.Others) == 0 && open != nil {
		return api.VerifyResult{}, coded.Refused(coded.CodeNotReady, "%s", open[0].Text)
	}
	if len(c.Others) == 0 {
		return api.VerifyResult{}, coded.Usage("there is no other data node to compare %s with", a.cfg.Name)
	}
	if inside {
		own, free, err := d.open(ctx)
		if err != nil {
			return api.VerifyResult{}, err
		}
		defer free()
		c.Own = own
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for wait.For(ctx, reignEvery) == nil {
			if now := a.fsm.State().Received(); now.Epoch != s.Epoch || now.Primary != s.Primary {
				cancel(coded.Busy("the primary has changed meanwhile").WithHint("compare again"))
			}
		}
	}()
	result, err := c.Run(ctx)
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	result.Open = append(result.Open, open...)
	return result, err
}

const accountHint = "give an account for the source: ha verify --data --user ACCOUNT --password-file FILE"

// outsideReference logs in to the outside source for a comparison.
func outsideReference(ctx context.Context, o *raftfsm.Outside, q api.AskVerify) (*mysqlctl.Foreign, error) {
	if q.User == "" {
		q.User, q.Password = o.User, o.Password
	}
	f, err := connectOutside(ctx, o, q.User, q.Password)
	if err != nil {
		return nil, err
	}
	if err := mayCompare(ctx, f, o.Address()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
