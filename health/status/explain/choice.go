// This file records each sealed node's position, and explains why the new primary was preferred.

package explain

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"ha/internal/coded"
	"ha/raftfsm"
)

// Page is the key of the shared record in which coordinators store what they saw during recent changes of primary.
const Page = "changes"

// maxSeen is the maximum number of changes of primary that the shared record Page holds.
const maxSeen = 20

// Seen is what the coordinator saw while an epoch was closed and the next primary chosen.
type Seen struct {
	Epoch       uint64       `json:"epoch"` // the new epoch
	Coordinator string       `json:"coordinator"`
	Nodes       []SealedNode `json:"nodes"`
}

// SealedNode is the final position that one node reported during a change of primary.
type SealedNode struct {
	Name     string `json:"name"`
	Acker    bool   `json:"acker"`
	Answered bool   `json:"answered"`
	// Lacked is the number of the new primary's transactions that this node did not have. ToApply is the number
	// of transactions that this node had received but not applied.
	Lacked  uint64 `json:"lacked"`
	ToApply uint64 `json:"to_apply"`
	Down    bool   `json:"mysqld_down"`
	// Error is the reason why the node did not answer, or its applier error.
	Error    string `json:"error,omitempty"`
	Priority int    `json:"priority"`
	// ZoneRank is the position of the node's zone in primary_zones. Lower is better.
	ZoneRank int `json:"zone_rank,omitempty"`
	// Barred is the reason why the node cannot be promoted, or can be promoted only as a last resort.
	Barred string `json:"barred,omitempty"`
}

// Observe returns this coordinator's observations of the change that started the current epoch.
func Observe(s *raftfsm.State, v *raftfsm.View) Seen {
	seen := Seen{Epoch: s.Epoch, Coordinator: s.Name(v.Self), Nodes: []SealedNode{}}
	for _, m := range s.DataMembers() {
		for _, o := range v.Node(m.ID).Orders {
			if o.Order.Op == raftfsm.OpSeal && o.Order.Token.Epoch+1 == s.Epoch {
				seen.Nodes = append(seen.Nodes, observeNode(s, v, m, o))
			}
		}
	}
	slices.SortFunc(seen.Nodes, func(a, b SealedNode) int { return strings.Compare(a.Name, b.Name) })
	return seen
}

func observeNode(s *raftfsm.State, v *raftfsm.View, m raftfsm.Member, o raftfsm.OrderView) SealedNode {
	n := SealedNode{
		Name:     m.Name,
		Acker:    !o.Order.Former,
		Priority: m.Priority,
		ZoneRank: s.Policy.PrimaryZones.Rank(m.Zone),
		Barred:   promotionObstacle(s, v, m),
	}
	a := o.Answer
	switch {
	case a == nil:
	case a.Code == coded.CodeUnreachable:
		n.Error = "its agent did not answer"
	case !a.OK:
		n.Error = a.Err
	default:
		n.Answered = true
		n.Down = !a.Running
		n.Error = a.ApplierError
		n.Lacked = s.Floor.Beyond(a.Position()).Count()
		n.ToApply = a.Position().Beyond(a.Executed).Count()
	}
	return n
}

func promotionObstacle(s *raftfsm.State, v *raftfsm.View, m raftfsm.Member) string {
	// An agent that starts with unverified data sets NoPromote itself.
	unverified := raftfsm.HasProblem(v.Node(m.ID).Report, coded.CodeUnverified)
	switch {
	case m.Maintained():
		return "it is under maintenance"
	case m.Leaving:
		return "it is leaving the cluster"
	case m.NoPromote && (m.Follower || !unverified):
		return "it is configured not to be promoted"
	}
	if no := raftfsm.PromotionDefect(s, v, m.ID); no.Code != "" {
		return "it " + no.Predicate
	}
	return ""
}

// Add appends the observations of one change of primary to the text of the shared record, and returns the new text.
func Add(page string, seen Seen) (string, error) {
	all := slices.DeleteFunc(decodeRecord(page), func(s Seen) bool { return s.Epoch >= seen.Epoch })
	for all = append(all, seen); ; all = all[1:] {
		text, err := json.Marshal(all)
		if err != nil || len(all) <= maxSeen && len(text) <= raftfsm.MaxSharedRecord {
			return string(text), err
		}
	}
}

// decodeRecord decodes the shared record. It returns nil if another release wrote a different format.
func decodeRecord(page string) (all []Seen) {
	if json.Unmarshal([]byte(page), &all) != nil {
		return nil
	}
	return all
}

// choiceReason returns the reason why the named node was preferred to the others that answered. loss is true if
// that node may have lacked acknowledged rows.
func (s *Seen) choiceReason(name string, loss bool) string {
	i := slices.IndexFunc(s.Nodes, func(n SealedNode) bool { return n.Name == name })
	if i < 0 || !s.Nodes[i].Answered {
		return ""
	}
	chosen, rivals, lacked := s.Nodes[i], []SealedNode{}, false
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
	slices.SortStableFunc(rivals, func(a, b SealedNode) int { return cmp.Or(a.ZoneRank-b.ZoneRank, b.Priority-a.Priority) })
	switch {
	case answered == 0:
		return "no other node answered"
	case len(rivals) == 0 && lacked:
		return "it had received the most transactions"
	case len(rivals) == 0:
		return "no other node that answered could be promoted"
	case rivals[0].ZoneRank > chosen.ZoneRank:
		return "among the nodes with as many rows, it is in the most preferred zone"
	case rivals[0].ToApply > chosen.ToApply:
		return "it had applied the most"
	case rivals[0].Priority < chosen.Priority && loss:
		return "among the nodes with as many rows, it has the highest priority"
	case rivals[0].Priority < chosen.Priority:
		return "among the nodes with every transaction, it has the highest priority"
	}
	return rivals[0].Name + " was an equally good choice"
}
