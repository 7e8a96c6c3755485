package binlogs

import (
	"reflect"
	"testing"

	"ha/agent/binlogs/purge"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// A server keeps its logs for the other data members. It keeps all of them for a
// member that is new or being rebuilt.
func TestHolders(t *testing.T) {
	has := gtid.MustParse("00000000-0000-0000-0000-00000000000a:1-9")
	var s raftfsm.State
	s.Members = []raftfsm.Member{{ID: "a", Name: "n1"}, {ID: "b", Name: "n2"}, {ID: "c", Name: "n3"}, {ID: "d", Name: "n4"}, {ID: "w", Name: "n5", Witness: true}}
	s.Checkpoints = []raftfsm.Checkpoint{{Node: "a", Set: has}, {Node: "b", Set: has}, {Node: "d", Set: has}}
	s.Rebuilds = []raftfsm.Rebuild{{Recipient: "d", Donor: "b"}}
	want := []purge.Holder{{Name: "n2", Has: has}, {Name: "n3"}, {Name: "n4"}}
	if got := holdersOf(s, "a"); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v", got)
	}
}
