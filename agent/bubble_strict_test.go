package agent

import (
	"fmt"
	"os"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

//ha:file none=test idle

// A strict cluster takes writes again once some member could acknowledge them.
func TestBubbleStrictWritesResume(t *testing.T) {
	threeHosts, withWitness := clusterShapes[0], clusterShapes[1]
	for _, c := range []struct {
		name  string
		shape clusterShape
		fault func(h *history, primary *bubbleHost)
	}{
		{"the acker's mysqld dies in the promotion", threeHosts, inPromotion((*history).killMysqld)},
		{"the acker's host reboots in the promotion", threeHosts, inPromotion((*history).reboot)},
		{"the acker gets a new identity in the promotion", threeHosts, inPromotion((*history).renewIdentity)},
		{"the witness loses its log in the promotion", withWitness, inPromotion(damaging(os.RemoveAll))},
		{"the primary is lost during a rebuild", threeHosts, losePrimaryInRebuild},
		{"the only acker gets a new identity", threeHosts, inSettledEpoch((*history).renewIdentity)},
		{"the witness loses its log as the only acker", withWitness, inSettledEpoch(damaging(os.RemoveAll))},
	} {
		for seed, acksBy := range map[int]string{1: "mysqld", 2: "agent"} { // even seeds are MariaDB
			t.Run(fmt.Sprint(c.name, "/", seed), func(t *testing.T) {
				inHistory(t, seed, c.shape, func(h *history) {
					h.set("availability", "strict")
					h.set("acks_by", acksBy)
					primary, _ := h.calm()
					c.fault(h, primary)
					since := h.now() + time.Second
					h.within(2*time.Minute, "commits complete", func() (bool, string) {
						return len(h.acked(since)) > 0, "they are blocked"
					})
				})
			})
		}
	}
}

// renewIdentity restarts a server with the same data and another server_uuid.
func (h *history) renewIdentity(host *bubbleHost) {
	uuid := "dddddddd-dddd-dddd-dddd-dddddddddddd"
	if h.db.MariaDB {
		uuid = gtid.ServerIDUUID(777)
	}
	host.db.Set(func(s *nodetest.State) {
		s.Die()
		s.UUID = uuid
	})
}

// inPromotion cuts the primary's power, and lets a fault hit the only acker before the new primary's first commit.
func inPromotion(fault func(*history, *bubbleHost)) func(*history, *bubbleHost) {
	return func(h *history, primary *bubbleHost) {
		holdBarriers := func(hold bool) {
			for _, host := range h.membersExcept(primary) {
				if host.db != nil {
					host.db.Set(func(s *nodetest.State) { s.Hang["Barrier"] = hold })
				}
			}
		}
		holdBarriers(true)
		h.cutPower(primary)
		var next *bubbleHost
		h.within(time.Minute, "a promotion begins", func() (bool, string) {
			c, s := h.coordinator()
			if c == nil || s.Phase != raftfsm.PhasePromote {
				return false, "none has begun"
			}
			next = h.primaryOf(&s)
			return true, ""
		})
		h.pass(time.Second) // the acker follows meanwhile
		fault(h, h.membersExcept(primary, next)[0])
		holdBarriers(false)
	}
}

// inSettledEpoch lets a fault hit the only acker, which cannot leave the ack set until the operator allows it.
func inSettledEpoch(fault func(*history, *bubbleHost)) func(*history, *bubbleHost) {
	return func(h *history, primary *bubbleHost) {
		others := h.membersExcept(primary) // a witness is the last
		h.cutPower(others[0])
		h.pass(15 * time.Second)
		fault(h, others[1])
		h.pass(15 * time.Second)
		h.set("availability", "available")
		h.pass(15 * time.Second)
		h.set("availability", "strict")
	}
}

func losePrimaryInRebuild(h *history, primary *bubbleHost) {
	h.rebuild(h.membersExcept(primary)[0])
	h.within(time.Minute, "the rebuild runs", func() (bool, string) {
		_, s := h.coordinator()
		return len(s.Rebuilds) > 0, "it does not"
	})
	h.pass(300 * time.Millisecond)
	h.cutPower(primary)
}
