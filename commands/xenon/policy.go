package xenon

import (
	"time"

	"ha/raftfsm"
)

const maxMilliseconds = 1 << 31

// policy carries over how long silence may last.
func (t *translation) policy() {
	if ms, given := t.number("raft.election-timeout", 1, maxMilliseconds); given {
		dead := within(ms, time.Second, 50*time.Second)
		t.set("dead_after", dead)
		if lease := raftfsm.DefaultPolicy().Lease; dead >= lease { // which has to be longer
			t.set("lease", dead+lease-raftfsm.DefaultPolicy().DeadAfter)
		}
		t.became("raft.election-timeout", "dead_after=%s", dead)
	}
	every, given := t.number("mysql.ping-timeout", 1, maxMilliseconds)
	count, counted := t.number("mysql.admit-defeat-ping-count", 0, 1<<20)
	if given || counted {
		if !given {
			every = 1000 // Xenon's defaults
		}
		if !counted {
			count = 2
		}
		// The first ping without an answer, and as many more as are let pass, are followed by the last.
		hung := within(every*(count+1), time.Second, time.Hour)
		t.set("hung_after", hung)
		if given {
			t.became("mysql.ping-timeout", "hung_after=%s", hung)
		}
		if counted {
			t.became("mysql.admit-defeat-ping-count", "hung_after=%s", hung)
		}
	}
	if ms, given := t.number("mysql.semi-sync-timeout-for-two-nodes", 0, maxMilliseconds); given {
		t.left("mysql.semi-sync-timeout-for-two-nodes", "for a cluster of two: ha config set acks_short=%s", within(ms, 500*time.Millisecond, time.Hour))
	}
}

func (t *translation) set(name string, value time.Duration) {
	t.out.Policy = append(t.out.Policy, name+"="+value.String())
}

func within(ms int, least, most time.Duration) time.Duration {
	return min(max(time.Duration(ms)*time.Millisecond, least), most)
}
