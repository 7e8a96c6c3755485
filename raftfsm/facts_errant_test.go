package raftfsm

import (
	"fmt"
	"strings"
	"testing"

	"ha/mysqlctl/gtid"
)

func TestPassedOver(t *testing.T) {
	const suffix = "0000000-0000-0000-0000-000000000001"
	uuids := strings.NewReplacer("A", "a"+suffix, "B", "b"+suffix, "C", "c"+suffix)
	set := func(text string) gtid.Set { return gtid.MustParse(uuids.Replace(text)) }
	for _, tc := range []struct{ name, primaries, floor, executed, received, want string }{
		{"a backlog", "A B", "A:1-9", "A:1-5", "A:1-9,B:1-3", ""},
		{"leftovers, and nothing newer", "A B", "A:1-9", "A:1-9", "A:1-11", ""},
		{"leftovers that are applied", "A B", "A:1-9", "A:1-11,B:1", "A:1-11,B:1-2", ""},
		{"newer rows are applied", "A B", "A:1-9", "A:1-9,B:1", "A:10-11", "A:10-11"},
		{"newer rows are received", "A B", "A:1-9", "A:1-9", "A:10-11,B:1", "A:10-11"},
		{"newer rows of a former primary", "A B C", "A:1-9,B:1-5", "A:1-9,B:1-5", "A:10-11,B:6", "A:10-11"},
		{"older rows of the primary", "B A B", "A:1-9,B:1-5", "A:1-9,B:1-5", "A:10-11", ""},
		{"newer rows of a returning primary", "B A B", "A:1-9,B:1-5", "A:1-9,B:1-6", "A:10-11", "A:10-11"},
		{"newer rows of a former, returning primary", "B A B C", "A:1-9,B:1-6", "A:1-9,B:1-6", "A:10-11", "A:10-11"},
		{"an external source", "A B", "A:1-9", "A:1-9,B:1", "C:1-5", ""},
	} {
		s := State{Floor: set(tc.floor)}
		for s.PrimaryUUID = range strings.FieldsSeq(uuids.Replace(tc.primaries)) {
			s.History = append(s.History, EpochRecord{UUID: s.PrimaryUUID})
		}
		if got := (&facts{s: &s}).passedOver(set(tc.executed), set(tc.received)); !got.Equal(set(tc.want)) {
			t.Errorf("%s: got %s, want %s", tc.name, got, tc.want)
		}
	}
}

// In any order of reports, a transaction counts as errant exactly when the primary has reported after its first sighting.
func TestErrantStaysProven(t *testing.T) {
	const own = "b0000000-0000-0000-0000-000000000001"
	const reports = 8
	for order := range 1 << reports {
		s, obs := observedState(), NewObservations("c", 0)
		obs.View(&s, nil)
		var written, proven gtid.Set
		for i := range reports {
			r := replicaReport("b", uint64(i+1))
			if fromPrimary := order>>i&1 == 1; fromPrimary || i == 0 {
				r = replicaReport("a", uint64(i+1))
				proven = written
			} else {
				written = written.Union(gtid.MustParse(fmt.Sprint(own, ":", i)))
				r.ServerUUID = own
				r.Executed = written
			}
			obs.Reported(r)
			v := obs.View(&s, nil)
			if written.IsEmpty() {
				continue
			}
			if got := newJudge(&s, &v).provenErrant(v.Node("a"), v.Node("b")); !got.Equal(proven) {
				t.Fatalf("order %08b, report %d: proven %q, want %q", order, i, got, proven)
			}
		}
	}
}
