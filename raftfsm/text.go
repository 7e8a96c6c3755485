package raftfsm

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

func orNobody(s string) string {
	if s == "" {
		return "nobody"
	}
	return s
}

func countText(n int) string {
	if n == 1 {
		return "one"
	}
	return strconv.Itoa(n)
}

// CompareVersions compares the release series of two MySQL versions ("9.7.4" and
// "9.7.6" are equal: within a series replication goes both ways).
func CompareVersions(a, b string) int {
	series := func(v string) (int, int) {
		parts := strings.SplitN(v, ".", 3)
		if len(parts) < 2 {
			return 0, 0
		}
		x, _ := strconv.Atoi(parts[0])
		y, _ := strconv.Atoi(parts[1])
		return x, y
	}
	a1, a2 := series(a)
	b1, b2 := series(b)
	return cmp.Or(cmp.Compare(a1, b1), cmp.Compare(a2, b2))
}

func names(s *State, ids []NodeID) string {
	out := make([]string, 0, len(ids))
	for _, id := range ids {
		out = append(out, s.Name(id))
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

func lastError(o *OrderView) string {
	if o == nil || o.Answer == nil || o.Answer.Err == "" {
		return ""
	}
	return " (last try: " + o.Answer.Err + ")"
}

func uuids(as []Acker) []string {
	out := make([]string, 0, len(as))
	for _, a := range as {
		out = append(out, a.ServerUUID)
	}
	slices.Sort(out)
	return out
}

func ackerIDs(as []Acker) []NodeID {
	out := make([]NodeID, 0, len(as))
	for _, a := range as {
		out = append(out, a.Node)
	}
	return out
}

func memberIDs(ms []Member) []NodeID {
	out := make([]NodeID, 0, len(ms))
	for _, m := range ms {
		out = append(out, m.ID)
	}
	return out
}

func ids(f []sealed) []NodeID {
	out := make([]NodeID, 0, len(f))
	for _, x := range f {
		out = append(out, x.m.ID)
	}
	return out
}

// trueFirst orders true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
