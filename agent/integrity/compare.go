// This file serves `ha verify --data` on the primary, and records its results.

package integrity

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/component"
	"ha/agent/coordinator"
	"ha/agent/localdb"
	"ha/api"
	"ha/health/verify"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/external"
	"ha/raftfsm"
)

// epochCheckEvery is how often a comparison checks that the primary is still the same.
const epochCheckEvery = time.Second

// Comparer is the component that answers `ha verify --data`.
type Comparer struct {
	*component.Env
	component.Defaults
	reader *localdb.Reader
	sums   atomic.Int64 // how many checksums of rows this node has computed for the primary
	// service acts on the results. It is nil until the node has joined.
	service atomic.Pointer[service]
}

// NewComparer returns a Comparer. It does not connect to mysqld until a comparison starts.
func NewComparer(env *component.Env) *Comparer {
	return &Comparer{Env: env, reader: &localdb.Reader{Env: env}}
}

// Routes adds two routes: one runs a comparison on the primary, and the other lets the primary read this node's data.
func (cp *Comparer) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathVerify, cp.handler(nil, nil))
	mux.HandleFunc("POST "+api.PathData, verify.Data(cp.reader.Open, func() { cp.sums.Add(1) }))
}

// handler returns the HTTP handler that runs a data comparison. If w is not nil, the handler passes the result to w and done.
func (cp *Comparer) handler(w *Watcher, done func(context.Context, time.Time, api.AskVerify, api.VerifyResult)) http.HandlerFunc {
	return verify.Notes(func(ctx context.Context, q api.AskVerify, send func(api.VerifyNote)) {
		began := time.Now()
		if w != nil && q.Suspect != "" {
			s := cp.Cluster.CachedState()
			if err := w.takeSuspicion(&s, raftfsm.NodeID(q.Suspect)); err != nil {
				e := coded.From(err)
				send(api.VerifyNote{Error: &e})
				return
			}
			if s.External != nil && s.External.Receiver != cp.ID { // it asks the receiver for a comparison by itself
				send(api.VerifyNote{Result: &api.VerifyResult{}})
				return
			}
		}
		var c Comparison
		if w != nil {
			c = w.BeginComparison()
		}
		result, err := cp.compareData(ctx, q, send)
		if err != nil {
			e := coded.From(err)
			send(api.VerifyNote{Error: &e})
			return
		}
		if w != nil {
			s := cp.Cluster.CachedState()
			recordComparison(c, &s, q, result)
			done(ctx, began, q, result)
		}
		send(api.VerifyNote{Result: &result})
	})
}

// compareData compares this primary's data with other members'. It stops if the primary changes.
func (cp *Comparer) compareData(ctx context.Context, q api.AskVerify, send func(api.VerifyNote)) (api.VerifyResult, error) {
	s := cp.Cluster.CachedState().WithReceiverAsPrimary()
	if s.Primary != cp.ID || s.Phase != raftfsm.PhaseSettled {
		return api.VerifyResult{}, coded.Busy("%s is not the primary, or a change of primary is in progress", cp.Config.Name).
			WithHint("try again when `ha status` shows a primary")
	}
	c := verify.Comparer{Primary: cp.Config.Name, Tables: q.Tables, Share: q.Share, Progress: send}
	var open []api.Difference
	if o := s.External; o != nil && q.Outside {
		f, err := connectExternal(ctx, o, q)
		switch {
		case err == nil:
			defer f.Close()
			c.Primary, c.Own = o.Address(), f
		case q.User != "":
			return api.VerifyResult{}, coded.Refused(coded.CodeNotReady, "%w", err).WithHint(accountHint)
		default: // the nodes can still be compared with each other
			open = append(open, api.Difference{Node: cp.Config.Name, Object: "the source", Text: err.Error() + ": " + accountHint})
		}
	}
	inside := c.Own == nil
	members := slices.DeleteFunc(s.DataMembers(), func(m raftfsm.Member) bool { return m.Follower }) // followers may lag or lack rows on purpose
	if len(q.Nodes) > 0 {
		members = nil
		for _, name := range q.Nodes {
			m, err := coordinator.FindNode(&s, name)
			if err != nil {
				return api.VerifyResult{}, err
			}
			if m.Witness || m.ID == cp.ID && inside && open == nil {
				return api.VerifyResult{}, coded.Usage("%s is the primary or a witness: name a replica to compare with the primary", m.Name)
			}
			members = append(members, m)
		}
	}
	for _, m := range members {
		if m.ID != cp.ID || !inside {
			c.Others = append(c.Others, verify.Remote{Name: m.Name, Addr: m.Address, Client: cp.Streams})
		}
	}
	if len(c.Others) == 0 && open != nil {
		return api.VerifyResult{}, coded.Refused(coded.CodeNotReady, "%s", open[0].Text)
	}
	if len(c.Others) == 0 {
		return api.VerifyResult{}, coded.Usage("there is no other data node to compare %s with", cp.Config.Name)
	}
	if inside {
		own, free, err := cp.reader.Open(ctx)
		if err != nil {
			return api.VerifyResult{}, err
		}
		defer free()
		c.Own = own.Tables
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() {
		for wait.For(ctx, epochCheckEvery) == nil {
			if now := cp.Cluster.CachedState().WithReceiverAsPrimary(); now.Epoch != s.Epoch || now.Primary != s.Primary {
				cancel(coded.Busy("the primary changed during the comparison").WithHint("run the comparison again"))
			}
		}
	})
	result, err := c.Run(ctx)
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	result.Open = append(result.Open, open...)
	return result, err
}

const accountHint = "give an account for the source: ha verify --data --user ACCOUNT --password-file FILE"

// connectExternal logs in to the external source for a comparison.
func connectExternal(ctx context.Context, o *raftfsm.ExternalSource, q api.AskVerify) (*external.Server, error) {
	if q.User == "" {
		q.User, q.Password = o.User, o.Password
	}
	f, err := verify.ConnectExternal(ctx, o, q.User, q.Password)
	if err != nil {
		return nil, err
	}
	if err := verify.CheckPrivileges(ctx, f, o.Address()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// connectTimeout is how long it may take to connect to the local server for a comparison.
const connectTimeout = 3 * time.Second

func (cp *Comparer) tables(ctx context.Context, m raftfsm.Member) (lacks, extra string, err error) {
	limited, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	own, free, err := cp.reader.Open(limited)
	if err != nil {
		return "", "", err
	}
	defer cp.reader.Close()
	defer free()
	lacks, extra, err = verify.Outline(ctx, cp.Config.Name, own.Tables, verify.Remote{Name: m.Name, Addr: m.Address, Client: cp.Streams})
	if errors.Is(err, verify.ErrLate) {
		err = ErrBehind
	}
	return lacks, extra, err
}

func (cp *Comparer) rows(ctx context.Context, m raftfsm.Member) (string, error) {
	result, err := cp.compareData(ctx, api.AskVerify{Nodes: []string{string(m.ID)}}, func(api.VerifyNote) {})
	switch {
	case err != nil:
		return "", err
	case len(result.Differences) > 0:
		d := result.Differences[0]
		return d.Schema + ", " + d.Object, nil
	case len(result.Open) > 0:
		return "", fmt.Errorf("not all data could be compared: %s", result.Open[0].Text)
	}
	return "", nil
}

// recordComparison records which members `ha verify --data` found equal to the primary and which it found different.
func recordComparison(c Comparison, s *raftfsm.State, q api.AskVerify, result api.VerifyResult) {
	for _, name := range result.Nodes {
		m, _ := s.MemberByName(name)
		of := func(d api.Difference) bool { return d.Node == name }
		switch d, differs := lastingDifference(result, name); {
		case s.External != nil, m.Follower && differs: // a follower may lack rows on purpose
		case differs:
			c.Found(s, m.ID, d.Schema+", "+d.Object)
		case len(q.Tables) == 0 && !slices.ContainsFunc(result.Open, of):
			c.Found(s, m.ID, "")
		}
	}
}
