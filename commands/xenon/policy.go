package xenon

import (
	"time"

	"ha/raftfsm"
)

const maxMilliseconds = 1 << 31

// policy translates Xenon's failure detection timeouts.
func (t *translation) policy() {
	if ms, given := t.number("raft.election-timeout", 1, maxMilliseconds); given {
		dead := clampMillis(ms, time.Second, 50*time.Second)
		t.set("dead_after", dead)
		if lease := raftfsm.DefaultPolicy().Lease; dead >= lease { // the lease must be longer than dead_after
			t.set("lease", dead+lease-raftfsm.DefaultPolicy().DeadAfter)
		}
		t.translated("raft.election-timeout", "dead_after=%s", dead)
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
		// Xenon gives up after count+1 unanswered pings.
		hung := clampMillis(every*(count+1), time.Second, time.Hour)
		t.set("hung_after", hung)
		if given {
			t.translated("mysql.ping-timeout", "hung_after=%s", hung)
		}
		if counted {
			t.translated("mysql.admit-defeat-ping-count", "hung_after=%s", hung)
		}
	}
	if ms, given := t.number("mysql.semi-sync-timeout-for-two-nodes", 0, maxMilliseconds); given {
		t.notTranslated("mysql.semi-sync-timeout-for-two-nodes",
			"if the cluster has only two servers, run: ha config set acks_short=%s", clampMillis(ms, 500*time.Millisecond, time.Hour))
	}
}

func (t *translation) set(name string, value time.Duration) {
	t.out.Policy = append(t.out.Policy, name+"="+value.String())
}

func clampMillis(ms int, least, most time.Duration) time.Duration {
	return min(max(time.Duration(ms)*time.Millisecond, least), most)
}
