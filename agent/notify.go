package agent

import (
	"context"
	"path/filepath"
	"slices"

	"ha/agent/notify"
	"ha/api"
	"ha/coded"
	"ha/raftfsm"
)

const (
	// notifyPage is where agents keep for each other what people were told.
	notifyPage   = "notify"
	notifyFile   = "notify.json"
	notifyShared = "notify-cluster.json"
)

// tellPeople tells for the cluster while this agent coordinates, and by itself that nobody does.
func (a *Agent) tellPeople(ctx context.Context) {
	n := &a.cfg.Notify
	if !n.On() {
		return
	}
	ways := notify.Ways(n)
	file := func(name string) *notify.File { return notify.OpenFile(filepath.Join(a.cfg.DataDir, name), a.log) }
	t := notify.New(notify.Config{
		Self: string(a.id), By: a.cfg.Name, Cluster: a.cluster, Name: n.Name,
		From: api.Severity(n.Severity), After: n.After, Timeout: n.Timeout, Ways: ways, Log: a.log,
		Desks: []*notify.Desk{
			{Shelf: file(notifyFile), Look: a.lookAlone},
			{Shelf: &notifyShelf{a, file(notifyShared)}, Look: func(ctx context.Context) (notify.Sight, bool) {
				return a.lookForAll(ctx, len(ways) > 1)
			}},
		},
	})
	a.people.Store(t)
	t.Run(ctx)
}

// lookForAll is what the coordinator tells of. That a way is closed can only be told on another.
func (a *Agent) lookForAll(ctx context.Context, another bool) (notify.Sight, bool) {
	st, leading := a.coordinatorStatus(ctx)
	if !leading {
		return notify.Sight{}, false
	}
	s := a.fsm.State()
	issues := slices.DeleteFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeNotify && !another })
	return notify.Sight{Issues: issues, Primary: st.Primary, Health: st.Health, Outlook: st.Verdict.Summary, State: &s}, true
}

// lookAlone is what each agent tells by itself: that nobody else does.
func (a *Agent) lookAlone(ctx context.Context) (notify.Sight, bool) {
	var out notify.Sight
	s := a.fsm.State()
	leader, _ := a.raft.Leader()
	switch by := notify.ReadBook(s.Page(notifyPage).Text).By; {
	case a.isRemoved() || s.Cluster == "":
	case leader == "":
		out.Issues = slices.DeleteFunc(a.status(ctx).Issues, func(i api.Issue) bool { return i.Code != coded.CodeNoQuorum })
	case leader != string(a.id) && leader != by && s.At(pageLevel()):
		name := s.Name(raftfsm.NodeID(leader))
		out.Issues = []api.Issue{{Code: coded.CodeNotify, Severity: api.Warning, Node: name, Text: name + " coordinates and tells nobody what is wrong",
			Next: "give every host the same [notify], and see the log of the agent on " + name}}
	}
	return out, true
}

// notifyProblems says why people are not told.
func (a *Agent) notifyProblems() (out []raftfsm.Problem) {
	if t := a.people.Load(); t != nil {
		for _, text := range t.Trouble() {
			out = append(out, raftfsm.Problem{Code: coded.CodeNotify, Text: "people are not told: " + text})
		}
	}
	return out
}

// notifyShelf keeps the book on the page. Until all agents know of pages each has a book of its
// own, and the page begins with that of who writes it first.
type notifyShelf struct {
	a   *Agent
	own *notify.File
}

func pageLevel() int { return raftfsm.Command{Kind: raftfsm.CmdPage}.Needs() }

func (n *notifyShelf) Read() notify.Book {
	s := n.a.fsm.State()
	if p := s.Page(notifyPage); p.Text != "" {
		return notify.ReadBook(p.Text)
	}
	return n.own.Read()
}

func (n *notifyShelf) Change(ctx context.Context, change func(*notify.Book)) error {
	if s := n.a.fsm.State(); !s.At(pageLevel()) {
		return n.own.Change(ctx, change)
	}
	return n.a.writePage(ctx, notifyPage, func(text string) (string, error) {
		if text == "" {
			text = n.own.Text()
		}
		return notify.Changed(text, change), nil
	})
}
