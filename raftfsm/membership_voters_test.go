package raftfsm

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// In the servers column, v is a voter and n a non-voter. Upper case means long dead, lower case alive and
// caught up, and "n-" lagging. The first server is the coordinator.
func TestDecideVoters(t *testing.T) {
	for _, c := range []struct {
		name, servers string
		max           int
		want          string
	}{
		{"one alone", "v", 5, ""},
		{"a second stays a non-voter", "v n", 5, ""},
		{"a third makes two voters", "v n n", 5, "promote b"},
		{"and the last", "v v n", 5, "promote c"},
		{"three at rest", "v v v", 5, ""},
		{"a fourth stays a non-voter", "v v v n", 5, ""},
		{"four grow to five", "v v v n n", 5, "promote d"},
		{"five at rest", "v v v v v", 5, ""},
		{"no more than five", "v v v v v n n", 5, ""},
		{"max is three", "v v v n n", 3, ""},
		{"max was lowered to three", "v v v v v", 3, "demote e"},
		{"max was lowered to one", "v v v", 1, "demote c"},
		{"one by one", "v v n", 1, "demote b"},
		{"an even maximum", "v v v n n", 4, ""},
		{"not caught up", "v n- n-", 5, ""},
		{"one of them caught up", "v n- n", 5, ""},
		{"a dead voter is replaced first", "v v V n", 5, "promote d"},
		{"and demoted after", "v v V v", 5, "demote c"},
		{"never below three", "v v V", 5, ""},
		{"two voters, one dead", "v V", 5, ""},
		{"two voters, one dead, one ready", "v V n", 5, "promote c"},
		{"four voters all alive", "v v v v", 5, "demote d"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := State{Policy: DefaultPolicy()}
			s.Policy.MaxVoters = c.max
			v := View{Self: "a", Leading: time.Hour}
			var servers []RaftServer
			for i, f := range strings.Fields(c.servers) {
				id := NodeID(rune('a' + i))
				s.Members = append(s.Members, Member{ID: id, Name: string(id)})
				r := &Report{Node: id, LastIndex: 1000}
				if strings.HasSuffix(f, "-") {
					r.LastIndex = 10
				}
				n := NodeView{ID: id, Report: r}
				if strings.ToUpper(f) == f {
					n.Age = time.Hour
				}
				v.Nodes = append(v.Nodes, n)
				servers = append(servers, RaftServer{ID: id, Voter: strings.EqualFold(f[:1], "v")})
			}
			got := ""
			if ch, ok := DecideVoters(s, v, servers, 1000); ok {
				got = string(ch.Kind) + " " + string(ch.Node)
			}
			if got != c.want {
				t.Errorf("%q, not %q", got, c.want)
			}
		})
	}
}

// Whichever nodes fail and return, the changes converge, and they never destroy a live majority of voters.
func TestDecideVotersConverges(t *testing.T) {
	for n := 1; n <= 7; n++ {
		for dead := range 1 << n {
			if dead&1 != 0 {
				continue // the coordinator lives
			}
			s, v := State{Policy: DefaultPolicy()}, View{Self: "a", Leading: time.Hour}
			servers := []RaftServer{{ID: "a", Voter: true}}
			alive := map[NodeID]bool{}
			for i := range n {
				id := NodeID(rune('a' + i))
				s.Members = append(s.Members, Member{ID: id, Name: string(id)})
				v.Nodes = append(v.Nodes, NodeView{ID: id, Report: &Report{Node: id, LastIndex: 9}})
				alive[id] = true
			}
			converge := func() {
				t.Helper()
				for range 50 {
					ch, ok := DecideVoters(s, v, servers, 9)
					if !ok {
						return
					}
					i := slices.IndexFunc(servers, func(r RaftServer) bool { return r.ID == ch.Node })
					switch ch.Kind {
					case VoterAdd:
						servers = append(servers, RaftServer{ID: ch.Node})
					case VoterRemove:
						servers = slices.Delete(servers, i, i+1)
					default:
						servers[i].Voter = ch.Kind == VoterPromote
					}
				}
				t.Fatalf("no convergence: %+v", servers)
			}
			count := func() (voters, living int) {
				for _, r := range servers {
					if r.Voter {
						voters++
						if alive[r.ID] {
							living++
						}
					}
				}
				return voters, living
			}
			converge()
			if voters, _ := count(); voters%2 == 0 || voters > 5 || voters < min(n, 5)-1 {
				t.Fatalf("%d voters of %d nodes", voters, n)
			}
			for i := range v.Nodes {
				if dead>>i&1 != 0 {
					v.Nodes[i].Age, alive[v.Nodes[i].ID] = time.Hour, false
				}
			}
			if voters, living := count(); living*2 <= voters {
				continue // no quorum: nothing can be changed
			}
			converge()
			if voters, living := count(); living*2 <= voters {
				t.Fatalf("%d of %d voters alive of %d nodes, dead %b", living, voters, n, dead)
			}
			for i := range v.Nodes {
				v.Nodes[i].Age, alive[v.Nodes[i].ID] = 0, true
			}
			converge()
			if voters, _ := count(); voters%2 == 0 {
				t.Fatalf("%d voters of %d nodes after dead %b returned", voters, n, dead)
			}
		}
	}
}

// A coordinator of release 0.3.0 would leave both votes in place.
func TestVoteOfTwoMovesOnlyAfterTheUpgrade(t *testing.T) {
	for level, moves := range map[int]bool{levelOneOfTwo - 1: false, levelOneOfTwo: true} {
		s := State{Policy: DefaultPolicy(), Level: level, Phase: PhaseSettled, Primary: "a", Members: []Member{{ID: "a"}, {ID: "b"}}}
		v := View{Self: "b", Leading: time.Hour, Nodes: []NodeView{{ID: "a", Report: &Report{}}, {ID: "b", Report: &Report{}}}}
		if change, ok := DecideVoters(s, v, []RaftServer{{ID: "a"}, {ID: "b", Voter: true}}, 0); ok != moves {
			t.Errorf("level %d: %+v", level, change)
		}
	}
}
