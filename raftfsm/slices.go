package raftfsm

import "slices"

// find returns the first element that matches.
func find[T any](list []T, match func(T) bool) (T, bool) {
	for _, e := range list {
		if match(e) {
			return e, true
		}
	}
	var none T
	return none, false
}

// collect returns the result of f for each element. The result is never nil.
func collect[T, U any](list []T, f func(T) U) []U {
	out := make([]U, 0, len(list))
	for _, e := range list {
		out = append(out, f(e))
	}
	return out
}

func uuids(as []Acker) []string {
	out := collect(as, func(a Acker) string { return a.ServerUUID })
	slices.Sort(out)
	return out
}

func memberIDs(ms []Member) []NodeID { return collect(ms, func(m Member) NodeID { return m.ID }) }

func ids(f []sealed) []NodeID { return collect(f, func(x sealed) NodeID { return x.m.ID }) }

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
