package mysqlctl

import (
	"testing"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// While transactions arrive, the summary suffices and no commit waits. Any other change needs a full read.
func TestStatusCacheUpdate(t *testing.T) {
	const uuid = "00000000-0000-0000-0000-00000000000a"
	g := statusCache{status: Status{Waiting: 2, WaitingFor: time.Second}, at: time.Now(), summary: flavor.Summary{State: "open", Executed: uuid + ":1"}}
	for _, c := range []struct {
		what, state, executed string
		enough                bool
	}{
		{"a transaction", "open", uuid + ":1-2", true},
		{"another one", "open", uuid + ":1-3", true},
		{"none any more", "open", uuid + ":1-3", false},
		{"another state", "read-only", uuid + ":1-4", false},
	} {
		st, enough := g.update(flavor.Summary{State: c.state, Executed: c.executed}, nil)
		if enough != c.enough {
			t.Errorf("%s: a glance is enough: %v", c.what, enough)
		}
		if enough && (st.Waiting != 0 || st.WaitingFor != 0 || !st.Executed.Equal(gtid.MustParse(c.executed))) {
			t.Errorf("%s: %d wait for %s, and %s is executed", c.what, st.Waiting, st.WaitingFor, st.Executed)
		}
	}
}

// The cache never returns an outdated list of replicas: an acker that has returned would seem to be gone.
func TestStatusCacheAfterReplicaAttaches(t *testing.T) {
	same := flavor.Summary{State: "open"}
	g := statusCache{at: time.Now(), summary: same}
	g.observeReplicas(nil)
	if _, enough := g.update(same, nil); !enough {
		t.Error("nothing has changed, and a glance is not enough")
	}
	g.observeReplicas([]DumpThread{{ReplicaUUID: "b", SemiSync: true}})
	if st, enough := g.update(same, nil); enough {
		t.Errorf("a replica has come, and a glance tells of %v", st.DumpThreads)
	}
}
