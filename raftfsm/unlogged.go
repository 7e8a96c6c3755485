package raftfsm

import (
	"fmt"

	"ha/coded"
)

// notClonedCure is what a person can do about that.
const notClonedCure = ". Turn them into InnoDB (ALTER TABLE … ENGINE=InnoDB), or copy with a tool"

// leavesBehind says why a copy of this member by CLONE would not be one.
func leavesBehind(m Member, r *Report) Refusal {
	for _, e := range r.Engines {
		if e.Engine == EngineClone && e.Leaves != "" {
			return Refusal{Code: coded.CodeNotCloned, Text: fmt.Sprintf("CLONE copies InnoDB only, and would leave these tables of %s without their rows: %s", m.Name, e.Leaves)}
		}
	}
	return Refusal{}
}

// unlogged says that the primary has seen tables that are on some nodes only.
func (d *decider) unlogged() bool {
	r := d.v.Node(d.s.Primary).Report
	return Says(r, coded.CodeUnlogged)
}
