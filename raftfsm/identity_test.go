package raftfsm

import (
	"testing"

	"ha/internal/coded"
)

// A server that runs with the primary's identity is unfit, even if an earlier release has recorded that identity for it.
func TestClonedIdentityIsUnfit(t *testing.T) {
	for _, recorded := range []string{"", uuidA} {
		s, v := raised(t)
		s.Members[0].ServerUUID, s.Members[1].ServerUUID, v.Nodes[1].Report.ServerUUID = uuidA, recorded, uuidA
		for _, use := range []Use{UseAck, UsePromote, UseDonate, UseBackup} {
			if no := Fitness(&s, &v, "b", use); no.Code != coded.CodeSameID {
				t.Errorf("recorded %q, %s: %+v", recorded, use, no)
			}
		}
		if _, copied := s.CopiedFrom("a", uuidA); copied || Defect(&s, &v, "a").Code != "" {
			t.Errorf("recorded %q: the primary is taken for the copy", recorded)
		}
		if _, copied := s.CopiedFrom("c", uuidA); !copied {
			t.Errorf("recorded %q: a new member may start with the primary's identity", recorded)
		}
	}
}
