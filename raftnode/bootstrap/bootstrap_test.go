package bootstrap

import (
	"strings"
	"testing"
)

func TestWaiting(t *testing.T) {
	for _, tt := range []struct {
		name    string
		change  func(hosts []Candidate) []Candidate
		silent  []string
		founder string
		says    string // expected in host a's reason
	}{
		{name: "all agree", founder: "a"},
		{name: "a witness is last", change: func(h []Candidate) []Candidate { h[0].Rank = RankWitness; return h }, founder: "b", says: "b will bootstrap"},
		{name: "data to take over", change: func(h []Candidate) []Candidate { h[2].Rank, h[2].HasData = RankTakesOver, true; return h }, founder: "c"},
		{name: "data without --found", change: func(h []Candidate) []Candidate { h[2].HasData = true; return h }, says: "--found"},
		{name: "one had a cluster", change: func(h []Candidate) []Candidate { h[1].Blank = false; return h }, says: "b belongs"},
		{name: "another number", change: func(h []Candidate) []Candidate { h[1].Expect = 2; return h }, says: "bootstrap_expect = 2"},
		{name: "too few", change: func(h []Candidate) []Candidate { return h[:2] }, says: "2 hosts"},
		{name: "too many", change: func(h []Candidate) []Candidate {
			return append(h, Candidate{Node: "d", Blank: true, Expect: 3, Rank: RankServer})
		}, says: "4 hosts"},
		{name: "a fourth address is silent", silent: []string{"d:8801"}, says: "d:8801"},
	} {
		var hosts []Candidate
		for _, name := range []string{"a", "b", "c"} {
			hosts = append(hosts, Candidate{Node: name, Name: name, Blank: true, Expect: 3, Rank: RankServer})
		}
		if tt.change != nil {
			hosts = tt.change(hosts)
		}
		for i := range hosts {
			if Waiting(hosts[i], hosts, tt.silent) == "" && i == 0 {
				t.Errorf("%s: founded before the others had published whom they reach", tt.name)
			}
			hosts[i].Sees = List(hosts[i], hosts)
		}
		founders := ""
		for _, h := range hosts {
			if Waiting(h, hosts, tt.silent) == "" {
				founders += h.Name
			}
		}
		if why := Waiting(hosts[0], hosts, tt.silent); founders != tt.founder || !strings.Contains(why, tt.says) {
			t.Errorf("%s: founders %q, reason %q", tt.name, founders, why)
		}
	}
}
