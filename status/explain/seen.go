package explain

import (
	"encoding/json"
	"slices"
	"strings"

	"ha/raftfsm"
)

// Page is where agents keep what the coordinators of the last changes saw.
const Page = "changes"

// maxSeen is how many changes that page has.
const maxSeen = 20

// Seen is what the coordinator saw while an epoch was closed and the next primary chosen.
type Seen struct {
	Epoch       uint64 `json:"epoch"` // that began then
	Coordinator string `json:"coordinator"`
	Nodes       []Said `json:"nodes"`
}

// Said is what one node said of its data when it had stopped acknowledging.
type Said struct {
	Name     string `json:"name"`
	Acker    bool   `json:"acker"`
	Answered bool   `json:"answered"`
	// Lacked are the transactions of the next primary that it did not have, ToApply those
	// that it had received and not applied.
	Lacked  uint64 `json:"lacked"`
	ToApply uint64 `json:"to_apply"`
	Down    bool   `json:"mysqld_down"`
	// Error is why it did not answer, or what its applier stood on.
	Error    string `json:"error,omitempty"`
	Priority int    `json:"priority"`
	// Barred says why it may not become the primary, or only if no other can.
	Barred string `json:"barred,omitempty"`
}

// See gives what this coordinator saw of the change that the present epoch began with.
func See(s *raftfsm.State, v *raftfsm.View) Seen {
	seen := Seen{Epoch: s.Epoch, Coordinator: s.Name(v.Self), Nodes: []Said{}}
	for _, m := range s.DataMembers() {
		for _, o := range v.Node(m.ID).Orders {
			if o.Order.Op == raftfsm.OpSeal && o.Order.Token.Epoch+1 == s.Epoch {
				seen.Nodes = append(seen.Nodes, said(s, v, m, o))
			}
		}
	}
	slices.SortFunc(seen.Nodes, func(a, b Said) int { return strings.Compare(a.Name, b.Name) })
	return seen
}

func said(s *raftfsm.State, v *raftfsm.View, m raftfsm.Member, o raftfsm.OrderView) Said {
	n := Said{Name: m.Name, Acker: !o.Order.Former, Priority: m.Priority, Barred: barred(s, v, m)}
	a := o.Answer
	switch {
	case a == nil:
	case !a.OK:
		n.Error = a.Err
	default:
		n.Answered, n.Down, n.Error = true, !a.Running, a.ApplierError
		n.Lacked = s.Floor.Minus(a.Position()).Count()
		n.ToApply = a.Received.Minus(a.Executed).Count()
	}
	return n
}

func barred(s *raftfsm.State, v *raftfsm.View, m raftfsm.Member) string {
	switch {
	case m.Maintained():
		return "it is under maintenance"
	case m.Leaving:
		return "it is to leave"
	case m.NoPromote:
		return "it is configured not to be promoted"
	}
	if no := raftfsm.PromotionDefect(s, v, m.ID); no.Code != "" {
		return "it " + no.Predicate
	}
	return ""
}

// Add gives the text of the page with one more change.
func Add(page string, seen Seen) (string, error) {
	all := slices.DeleteFunc(read(page), func(s Seen) bool { return s.Epoch >= seen.Epoch })
	for all = append(all, seen); ; all = all[1:] {
		text, err := json.Marshal(all)
		if err != nil || len(all) <= maxSeen && len(text) <= raftfsm.MaxPage {
			return string(text), err
		}
	}
}

// read gives nothing for a page that another release has written in another way.
func read(page string) (all []Seen) {
	if json.Unmarshal([]byte(page), &all) != nil {
		return nil
	}
	return all
}

// best says why that one was preferred to the others that had answered.
func (s *Seen) best(name string) string {
	i := slices.IndexFunc(s.Nodes, func(n Said) bool { return n.Name == name })
	if i < 0 || !s.Nodes[i].Answered {
		return ""
	}
	chosen, rivals, lacked := s.Nodes[i], []Said{}, false
	answered := 0
	for _, n := range s.Nodes {
		if n.Name == name || !n.Answered {
			continue
		}
		answered++
		lacked = lacked || n.Lacked > 0
		if n.Lacked == 0 && n.Barred == "" && !n.Down && n.Error == "" {
			rivals = append(rivals, n)
		}
	}
	slices.SortStableFunc(rivals, func(a, b Said) int { return b.Priority - a.Priority })
	switch {
	case answered == 0:
		return "nobody else answered"
	case len(rivals) == 0 && lacked:
		return "it had received the most"
	case len(rivals) == 0:
		return "no other that answered was fit for it"
	case rivals[0].ToApply > chosen.ToApply:
		return "it had applied the most"
	case rivals[0].Priority < chosen.Priority:
		return "of those with every row it has the highest priority"
	}
	return rivals[0].Name + " would have done as well"
}
