package notify

import (
	"context"
	"path/filepath"
	"slices"

	"ha/agent/component"
	"ha/api"
	"ha/coded"
	"ha/raftfsm"
)

// StatusSource is where notifications get the cluster's status from.
type StatusSource interface {
	Leader() (id, addr string)
	Status(ctx context.Context) api.Status
	CoordinatorStatus(ctx context.Context) (st api.Status, leading bool)
}

type service struct {
	*component.Env
	conn   StatusSource
	teller *Notifier
}

func (svc *service) Run(ctx context.Context) error {
	svc.teller.Run(ctx)
	return nil
}

const (
	// notifyPage is where agents keep for each other what people were told.
	notifyPage   = "notify"
	notifyFile   = "notify.json"
	notifyShared = "notify-cluster.json"
)

// NewService returns the component that sends notifications, or nil if none are configured. The coordinator
// notifies for the cluster. Every agent notifies by itself when no coordinator does.
func NewService(env *component.Env, conn StatusSource) component.Component {
	svc := &service{Env: env, conn: conn}
	n := &svc.Config.Notify
	if !n.Enabled() {
		return nil
	}
	ways := Channels(n)
	file := func(name string) *File { return OpenFile(filepath.Join(svc.Config.DataDir, name), svc.Log) }
	svc.teller = New(Config{
		Self: string(svc.ID), By: svc.Config.Name, Cluster: svc.Cluster.ClusterID, Name: n.Name,
		From: api.Severity(n.Severity), After: n.After, Timeout: n.Timeout, Ways: ways, Log: svc.Log,
		Desks: []*Desk{
			{Shelf: file(notifyFile), Look: svc.lookAlone},
			{Shelf: &notifyShelf{env, file(notifyShared)}, Look: func(ctx context.Context) (Snapshot, bool) {
				return svc.lookForAll(ctx, len(ways) > 1)
			}},
		},
	})
	return svc
}

// lookForAll returns what the coordinator reports. A failing channel can only be reported through another.
func (svc *service) lookForAll(ctx context.Context, another bool) (Snapshot, bool) {
	st, leading := svc.conn.CoordinatorStatus(ctx)
	if !leading {
		return Snapshot{}, false
	}
	s := svc.Cluster.State()
	issues := slices.DeleteFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeNotify && !another })
	return Snapshot{Issues: issues, Primary: st.Primary, Health: st.Health, Outlook: st.Verdict.Summary, State: &s}, true
}

// lookAlone returns what each agent reports itself: that no coordinator sends notifications.
func (svc *service) lookAlone(ctx context.Context) (Snapshot, bool) {
	var out Snapshot
	s := svc.Cluster.State()
	leader, _ := svc.conn.Leader()
	switch by := ReadBook(s.SharedRecord(notifyPage).Text).By; {
	case svc.Cluster.Removed() || s.Cluster == "":
	case leader == "":
		out.Issues = slices.DeleteFunc(svc.conn.Status(ctx).Issues, func(i api.Issue) bool { return i.Code != coded.CodeNoQuorum })
	case leader != string(svc.ID) && leader != by && s.At(pageLevel()):
		name := s.Name(raftfsm.NodeID(leader))
		out.Issues = []api.Issue{{Code: coded.CodeNotify, Severity: api.Warning, Node: name, Text: name + " is the coordinator but sends no notifications",
			Next: "give every host the same [notify], and see the log of the agent on " + name}}
	}
	return out, true
}

// Problems reports why notifications are not delivered.
func (svc *service) Problems() (out []raftfsm.Problem) {
	for _, text := range svc.teller.Trouble() {
		out = append(out, raftfsm.Problem{Code: coded.CodeNotify, Text: "notifications are failing: " + text})
	}
	return out
}

// notifyShelf keeps the book on the page. Until all agents know of pages each has a book of its
// own, and the page begins with that of who writes it first.
type notifyShelf struct {
	*component.Env
	own *File
}

func pageLevel() int { return raftfsm.Command{Kind: raftfsm.CmdSharedRecord}.MinLevel() }

func (n *notifyShelf) Read() Book {
	s := n.Cluster.State()
	if p := s.SharedRecord(notifyPage); p.Text != "" {
		return ReadBook(p.Text)
	}
	return n.own.Read()
}

func (n *notifyShelf) Change(ctx context.Context, change func(*Book)) error {
	if s := n.Cluster.State(); !s.At(pageLevel()) {
		return n.own.Change(ctx, change)
	}
	return n.Cluster.WritePage(ctx, notifyPage, func(text string) (string, error) {
		if text == "" {
			text = n.own.Text()
		}
		return Changed(text, change), nil
	})
}
