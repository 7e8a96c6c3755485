package raftfsm

import (
	"testing"

	"ha/coded"
)

func TestPromotionKeepsLogins(t *testing.T) {
	s, v := healthyThree(t)
	lockedOut := []Problem{{Code: coded.CodeLoginPlugin, Text: "account shop@% cannot log in"}}
	v.Nodes[1].Report.Problems = lockedOut
	v.Nodes[0].Report.Level = levelBreaks - 1
	if no := Fitness(&s, &v, "b", UsePromote); no.Code != "" {
		t.Errorf("beside a primary whose agent does not check logins: %+v", no)
	}
	v.Nodes[0].Report.Level = LevelToday
	if no := Fitness(&s, &v, "b", UsePromote); no.Code != coded.CodeLoginPlugin {
		t.Errorf("promotion of a server that locks an account out: %+v", no)
	}
	if no := Fitness(&s, &v, "b", UseAck); no.Code != "" {
		t.Errorf("it may not acknowledge: %+v", no)
	}
	v.Nodes[0].Report.Problems = lockedOut
	if no := Fitness(&s, &v, "b", UsePromote); no.Code != "" {
		t.Errorf("the account cannot log in to the primary either: %+v", no)
	}
}
