package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"ha/agent/coordinator"
	"ha/api"
	"ha/coded"
	"ha/raftfsm"
	"ha/wire"
)

// maxBody bounds a request: GTID sets can be long, nothing else is.
const (
	maxBody  = 16 << 20
	maxError = 64 << 10
)

// answer serves a document.
func answer[T any](get func(context.Context) (T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		doc, err := get(r.Context())
		reply(w, doc, err)
	}
}

// take serves a document that answers one.
func take[In, Out any](do func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&in); err != nil {
			http.Error(w, "read request: "+err.Error(), http.StatusBadRequest)
			return
		}
		out, err := do(r.Context(), in)
		reply(w, out, err)
	}
}

func reply(w http.ResponseWriter, doc any, err error) {
	if err != nil {
		code := http.StatusInternalServerError
		var own *coded.Error
		if errors.As(err, &own) {
			api.WriteError(w, err)
			return
		}
		if errors.Is(err, coordinator.ErrNot) {
			code = http.StatusMisdirectedRequest
		}
		http.Error(w, err.Error(), code)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(doc) // the peer is gone: nobody is left to tell
}

// errNotFound says that the other agent does not know the question.
var errNotFound = errors.New("of another release")

// call sends a document to another agent and reads the one that answers it.
func call[Out any](ctx context.Context, client *http.Client, addr, path string, in any) (Out, error) {
	var out Out
	method, body := http.MethodGet, io.Reader(nil)
	if in != nil {
		b, err := json.Marshal(in)
		if err != nil {
			return out, fmt.Errorf("encode request: %w", err)
		}
		method, body = http.MethodPost, bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, "https://"+addr+path, body)
	if err != nil {
		return out, fmt.Errorf("request to %s: %w", addr, err)
	}
	resp, err := client.Do(req)
	if err != nil {
		return out, wire.ClassifyDialError(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, maxError))
		if own := api.ReadError(text); own != nil {
			return out, own
		}
		err := fmt.Errorf("%s%s: %s: %s", addr, path, resp.Status, bytes.TrimSpace(text[:min(len(text), 1024)]))
		if resp.StatusCode == http.StatusMisdirectedRequest {
			err = fmt.Errorf("%w (%s)", coordinator.ErrNot, addr)
		}
		if resp.StatusCode == http.StatusNotFound {
			err = fmt.Errorf("%w: %w", errNotFound, err)
		}
		return out, err
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxBody)).Decode(&out); err != nil {
		return out, fmt.Errorf("read answer of %s: %w", addr, err)
	}
	return out, nil
}

// execute carries out an order that came from a coordinator.
func (a *Agent) execute(ctx context.Context, o raftfsm.Order) (raftfsm.Answer, error) {
	if o.To != a.id {
		return raftfsm.Answer{}, fmt.Errorf("an order for %s came to %s", o.To, a.id)
	}
	n := a.node.Load()
	if n == nil {
		return raftfsm.Answer{Token: o.Token, Op: o.Op, Code: coded.CodeBusy, Err: "the agent is starting"}, nil
	}
	return (*n).Execute(ctx, o), nil
}

// sendOrder gives an order to its agent, which may be this one.
func (a *Agent) sendOrder(ctx context.Context, o raftfsm.Order) (raftfsm.Answer, error) {
	if err := a.estranged(o.To); err != nil {
		return raftfsm.Answer{}, err
	}
	if o.To == a.id {
		return a.execute(ctx, o)
	}
	addr, ok := a.addressOf(string(o.To))
	if !ok {
		return raftfsm.Answer{}, fmt.Errorf("no address of %s is known", o.To)
	}
	return call[raftfsm.Answer](ctx, a.client, addr, api.PathOrder, o)
}

// sendReport gives a report to the coordinator, which may be this node.
func (a *Agent) sendReport(ctx context.Context, r raftfsm.Report) (raftfsm.Grant, error) {
	r.Level = raftfsm.LevelToday
	id, addr := a.raft.Leader()
	switch {
	case id == "":
		return raftfsm.Grant{}, coordinator.ErrNot
	case id == string(a.id):
		return a.coord.Report(ctx, r)
	}
	if now, ok := a.addressOf(id); ok {
		addr = now
	}
	// HTTP/1.1 costs both ends a third of HTTP/2, and there are five of these a second.
	return call[raftfsm.Grant](ctx, a.streams, addr, api.PathReport, r)
}

// newsBound is how long the question for a report may take: after it another one is asked.
const newsBound = 500 * time.Millisecond

// askNews has the agent of a member report at once.
func (a *Agent) askNews(ctx context.Context, m raftfsm.Member) {
	if m.ID == a.id {
		_, _ = a.news(ctx, struct{}{})
		return
	}
	ctx, cancel := context.WithTimeout(ctx, newsBound)
	defer cancel()
	if _, err := call[struct{}](ctx, a.client, m.Address, api.PathNews, struct{}{}); err != nil && !errors.Is(err, errNotFound) {
		a.log.Debug("not asked for news", "name", m.Name, "err", err)
	}
}

// news answers api.PathNews.
func (a *Agent) news(context.Context, struct{}) (struct{}, error) {
	if n := a.node.Load(); n != nil {
		(*n).Alert()
	}
	return struct{}{}, nil
}

// addressOf gives where a node's agent is: as the group knows, else as gossip
// says.
func (a *Agent) addressOf(id string) (string, bool) {
	if m, ok := a.fsm.Member(raftfsm.NodeID(id)); ok {
		return m.Address, true
	}
	if g := a.gossip.Load(); g != nil {
		for _, p := range g.Peers() {
			if p.ID == id {
				return p.Addr, true
			}
		}
	}
	return "", false
}

func (a *Agent) ping(context.Context) (api.Ping, error) {
	_, leader := a.leader()
	return api.Ping{Node: a.id, Name: a.cfg.Name, Cluster: a.cluster(), Leader: leader, Version: a.version, Address: a.cfg.Advertise,
		ServerID: a.usedID.Load(), WantsID: a.wantsID.Load()}, nil
}

// leader gives the Raft leader's id and its agent's address; empty: none known.
func (a *Agent) leader() (id, addr string) {
	id, addr = a.raft.Leader()
	if now, ok := a.addressOf(id); ok && id != "" {
		addr = now
	}
	return id, addr
}

func (a *Agent) cluster() string {
	s := a.fsm.State()
	return s.Cluster
}

// selfView is what this agent knows by itself, without secrets.
func (a *Agent) selfView(context.Context) (api.Self, error) {
	leader, _ := a.raft.Leader()
	self := api.Self{Node: a.id, Name: a.cfg.Name, Leader: raftfsm.NodeID(leader), State: withoutSecrets(a.fsm.State())}
	if n := a.node.Load(); n != nil {
		r := (*n).Report()
		self.Report = &r
	}
	for _, srv := range a.raftServers() {
		self.Raft = append(self.Raft, api.RaftServer{ID: srv.ID, Voter: srv.Voter})
	}
	return self, nil
}

func withoutSecrets(s raftfsm.State) raftfsm.State {
	s.AgentPassword = ""
	for _, o := range []*raftfsm.Outside{s.Outside, s.Former} {
		if o != nil {
			o.Password = ""
		}
	}
	for i := range s.Members {
		s.Members[i].ReplicationPassword = ""
	}
	return s
}

// statusBound is how long an agent waits for another one's answer when it
// answers for the cluster.
const statusBound = time.Second

// Status answers for the cluster: by itself if it coordinates, through the
// coordinator if there is one, else from what every agent knows by itself.
func (a *Agent) Status(ctx context.Context) (api.Status, error) {
	return a.removedIssue(ctx, a.status(ctx)), nil
}

func (a *Agent) status(ctx context.Context) api.Status {
	if st, ok := a.coordinatorStatus(ctx); ok {
		return st
	}
	if !a.isRemoved() { // else nobody tells it of a leader
		a.awaitLeader(ctx)
	}
	if id, addr := a.leader(); id != "" && id != string(a.id) {
		cctx, cancel := context.WithTimeout(ctx, statusBound)
		st, err := call[api.Status](cctx, a.client, addr, api.PathCoordinator, nil)
		cancel()
		if err == nil {
			return st
		}
	}
	return a.gather(ctx)
}
