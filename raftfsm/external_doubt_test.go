package raftfsm

import (
	"math/rand/v2"
	"testing"
)

// doubtModel is a cluster that replicates from an external source, with what its agents do about doubts.
type doubtModel struct {
	*tester
	v       View
	differs map[NodeID]bool // from the source
	counted map[NodeID]int
	away    map[NodeID]bool // its agent does not run
}

func (c *doubtModel) settle() {
	for range 10 {
		if d := Decide(c.State, c.v); len(d.Commit) > 0 {
			c.must(d.Commit[0])
		}
	}
}

// poll is an agent's look at the state, followed by the comparison with the receiver that it may ask for.
func (c *doubtModel) poll(id NodeID) {
	r := c.v.Node(id).Report
	if c.State.MayDifferFromSource(r.ServerUUID, c.counted[id]) {
		r.Suspicion = "inherited"
	}
	c.counted[id] = c.State.SourceDoubts()
	if SuspectAwaitsComparison(&c.State, r) && c.differs[id] == c.differs[c.State.External.Receiver] {
		r.Suspicion = ""
	}
}

func (c *doubtModel) step(random *rand.Rand, members []NodeID) {
	o := *c.State.External
	receiver, id := c.v.Node(o.Receiver).Report, members[random.IntN(len(members))]
	switch random.IntN(5) {
	case 0: // the receiver skips a transaction, and all members get its log
		receiver.Suspicion = "skipped"
		for _, m := range members {
			c.differs[m] = true
		}
	case 1: // an operator repairs the receiver without the binary log, and compares it with the source
		c.differs[o.Receiver] = false
		receiver.Suspicion = ""
	case 2:
		c.away[id] = !c.away[id] && id != o.Receiver
	case 3:
		if !c.away[id] && id != o.Receiver {
			o.Receiver = id
			c.must(Command{Kind: CmdExternal, External: &o})
			c.poll(id)
		}
	case 4:
		if !c.away[id] {
			c.poll(id)
		}
	}
	c.settle()
}

// Whatever the order of skips, repairs, absences and changes of the receiver, no member that differs ends up trusted.
func TestNoMemberEscapesADoubtAboutTheSource(t *testing.T) {
	members := []NodeID{"a", "b", "c"}
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := &doubtModel{differs: map[NodeID]bool{}, counted: map[NodeID]int{}, away: map[NodeID]bool{}}
		c.tester, c.v = externalCluster(t)
		for range 1 + random.IntN(12) {
			c.step(random, members)
		}
		for _, id := range members {
			c.poll(id)
			c.settle()
			if c.differs[id] && !InDoubt(&c.State, id, c.v.Node(id).Report) {
				t.Fatalf("seed %d: %s differs and is trusted, with %+v", seed, id, c.State.External)
			}
		}
	}
}
