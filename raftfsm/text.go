package raftfsm

import (
	"strconv"
	"strings"
)

func countText(n int) string {
	if n == 1 {
		return "one"
	}
	return strconv.Itoa(n)
}

func names(s *State, ids []NodeID) string { return strings.Join(s.Names(ids), ", ") }

func lastError(o *OrderView) string {
	if o == nil || o.Answer == nil || o.Answer.Err == "" {
		return ""
	}
	return " (last try: " + o.Answer.Err + ")"
}
