package notify

import (
	"context"
	"path/filepath"
	"slices"
	"sync/atomic"

	"ha/agent/cluster"
	"ha/agent/component"
	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/raftfsm"
)

type service struct {
	*component.Env
	conn     *cluster.Conn
	notifier atomic.Pointer[Notifier] // nil while no channel is configured
}

func (svc *service) Run(ctx context.Context) error {
	component.RunWith(ctx, svc.Env, func(c *config.Config) *config.Notify { return &c.Notify }, svc.send)
	return nil
}

// recordKey is the key of the shared record that holds the cluster's Outbox.
const recordKey = "notify"

// NewService returns the component that sends notifications. Normally only the
// coordinator sends them. If there is no coordinator, or it sends none, each agent sends a notification about that.
func NewService(env *component.Env, conn *cluster.Conn) component.Component {
	return &service{Env: env, conn: conn}
}

// send sends notifications with one configuration until ctx ends.
func (svc *service) send(ctx context.Context, n *config.Notify) {
	if !n.Enabled() {
		return
	}
	channels := Channels(n)
	file := func(name string) *File { return OpenFile(filepath.Join(svc.Config.DataDir, name), svc.Log) }
	notifier := New(Config{
		Self: string(svc.ID), By: svc.Config.Name, Cluster: svc.Cluster.ClusterID, Name: n.Name,
		From: api.Severity(n.Severity), After: n.After, Timeout: n.Timeout, Channels: channels, Log: svc.Log,
		Sources: []*Source{
			{Store: file(statefile.Notified.Name), Poll: svc.pollLocal},
			{Store: &sharedStore{svc.Env, file(statefile.ClusterNotified.Name)}, Poll: func(ctx context.Context) (Snapshot, bool) {
				return svc.pollCluster(ctx, len(channels) > 1)
			}},
		},
	})
	svc.notifier.Store(notifier)
	defer svc.notifier.Store(nil)
	notifier.Run(ctx)
}

// pollCluster returns the cluster's issues if this agent is the coordinator. It includes failures of a
// notification channel only if there is another channel to report them through. It omits the advice on slow
// acknowledgements, which comes and goes with the load.
func (svc *service) pollCluster(ctx context.Context, another bool) (Snapshot, bool) {
	st, leading := svc.conn.CoordinatorStatus(ctx)
	if !leading {
		return Snapshot{}, false
	}
	s := svc.Cluster.CachedState()
	issues := slices.DeleteFunc(st.Issues, func(i api.Issue) bool {
		return i.Code == coded.CodeNotify && !another || i.Code == coded.CodeSlowSync
	})
	return Snapshot{Issues: issues, Progress: st.Progress, Primary: st.Primary, Health: st.Health, Outlook: st.Verdict.Summary, State: &s}, true
}

// pollLocal returns the issues that this agent must report itself: that there is no coordinator, or that the
// coordinator sends no notifications.
func (svc *service) pollLocal(ctx context.Context) (Snapshot, bool) {
	var out Snapshot
	s := svc.Cluster.CachedState()
	leader, _ := svc.conn.Leader()
	switch by := ParseOutbox(s.SharedRecord(recordKey).Text).By; {
	case svc.Cluster.Removed() || s.Cluster == "":
	case leader == "":
		out.Issues = slices.DeleteFunc(svc.conn.Status(ctx).Issues, func(i api.Issue) bool { return i.Code != coded.CodeNoQuorum })
	case leader != string(svc.ID) && leader != by && s.At(recordLevel()):
		name := s.Name(raftfsm.NodeID(leader))
		out.Issues = []api.Issue{{Code: coded.CodeNotify, Severity: api.Warning, Node: name, Text: name + " is the coordinator but sends no notifications",
			Next: "use the same [notify] section on every host, and check the agent's log on " + name}}
	}
	return out, true
}

// Problems reports why notifications are not delivered.
func (svc *service) Problems() (out []raftfsm.Problem) {
	notifier := svc.notifier.Load()
	if notifier == nil {
		return nil
	}
	for _, text := range notifier.Failures() {
		out = append(out, raftfsm.Problem{Code: coded.CodeNotify, Text: "notifications are failing: " + text})
	}
	return out
}

// sharedStore keeps the Outbox in the replicated state. Until all agents support that, each agent uses its own
// file. The first agent to write the replicated Outbox initializes it from its file.
type sharedStore struct {
	*component.Env
	own *File
}

func recordLevel() int { return raftfsm.Command{Kind: raftfsm.CmdSharedRecord}.MinLevel() }

func (n *sharedStore) Read() Outbox {
	s := n.Cluster.CachedState()
	if p := s.SharedRecord(recordKey); p.Text != "" {
		return ParseOutbox(p.Text)
	}
	return n.own.Read()
}

func (n *sharedStore) Change(ctx context.Context, change func(*Outbox)) error {
	if s := n.Cluster.CachedState(); !s.At(recordLevel()) {
		return n.own.Change(ctx, change)
	}
	return n.Cluster.WriteSharedRecord(ctx, recordKey, func(text string) (string, error) {
		if text == "" {
			text = n.own.Text()
		}
		return Changed(text, change), nil
	})
}
