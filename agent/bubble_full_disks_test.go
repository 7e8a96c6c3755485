package agent

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/mysqlctl"
)

// TestBubbleFullDisks fills the data disks of some replicas, and then that of the primary.
//
//ha:run none=test idle
func TestBubbleFullDisks(t *testing.T) {
	for seed := range 4 {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inHistory(t, seed, clusterShapes[0], func(h *history) {
				for range 5 {
					h.fillDisks()
					h.heal()
				}
			})
		})
	}
}

// fillDisks checks that the primary is replaced once, by a host with room, and only if that helps.
func (h *history) fillDisks() {
	fill := setting(func(s *nodetest.State) { s.Fail["ProbeDisk"] = mysqlctl.ErrDiskFull })
	free := setting(func(s *nodetest.State) { delete(s.Fail, "ProbeDisk") })
	primary, before := h.calm()
	replicas := h.membersExcept(primary)
	h.random.Shuffle(len(replicas), func(i, j int) { replicas[i], replicas[j] = replicas[j], replicas[i] })
	full := replicas[:h.random.IntN(len(replicas)+1)]
	isBrief := h.random.IntN(4) == 0
	h.underLoad(nil, 60*time.Millisecond, func() {
		h.pass(time.Second + time.Duration(h.random.IntN(1000))*time.Millisecond)
		for _, host := range full {
			h.note("%s: the disk is full", host.name)
			fill(h, host)
		}
		h.pass(pick(h, 0, 0, 300*time.Millisecond, 2*time.Second))
		h.note("%s: the disk is full; briefly: %t", primary.name, isBrief)
		fill(h, primary)
		if isBrief {
			h.pass(70 * time.Millisecond)
			free(h, primary)
		}
		h.pass(5 * time.Second)
	})
	_, after := h.coordinator()
	successor := h.primaryOf(&after)
	switch helps := !isBrief && len(full) < len(replicas); {
	case !helps && after.Epoch != before.Epoch:
		h.t.Errorf("%v: %d failovers could not help (L3)", h.now(), after.Epoch-before.Epoch)
	case helps && (after.Epoch != before.Epoch+1 || slices.Contains(full, successor)):
		h.t.Errorf("%v: after %d failovers, %s is the primary", h.now(), after.Epoch-before.Epoch, successor.name)
	}
}
