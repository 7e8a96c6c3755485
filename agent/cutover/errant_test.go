package cutover

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"ha/mysqlctl/gtid"
)

// migration models the GTIDs of a source and its receiver.
type migration struct {
	committed, received int // of the source's transactions
	own                 int // the number of transactions that the receiver has logged itself
	writes, noOps       gtid.Set
}

func (m *migration) logOwn() gtid.Set {
	m.own++
	return gtid.MustParse(fmt.Sprint("22222222-2222-2222-2222-222222222222:", m.own))
}

// lacks returns what the receiver has and the source has not.
func (m *migration) lacks() gtid.Set {
	set := m.writes.Union(m.noOps)
	if m.received > m.committed {
		set = set.Union(gtid.MustParse(fmt.Sprintf("11111111-1111-1111-1111-111111111111:%d-%d", m.committed+1, m.received)))
	}
	return set
}

// In any order of events, a write on the receiver is found by the second check, and a loss on the source by the first.
// Slow commits and no-ops are never reported.
func TestErrantTransactionsInRandomMigrations(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		m := &migration{committed: 100, received: 100}
		watch := errantWatch{findNoOps: func(_ context.Context, set gtid.Set) gtid.Set { return set.Intersect(m.noOps) }}
		for step := range 20 {
			earlierWrites := m.writes
			m.received += 1 + random.IntN(3) // the source has also reused any GTIDs that it had lost
			m.committed = m.received
			lost := false
			switch random.IntN(8) {
			case 0:
				m.writes = m.writes.Union(m.logOwn())
			case 1:
				m.noOps = m.noOps.Union(m.logOwn())
			case 2: // a slow commit
				m.committed--
			case 3:
				m.committed -= 1 + random.IntN(5)
				lost = true
			}
			want := earlierWrites
			if lost {
				want = m.lacks().Minus(m.noOps)
			}
			if got := watch.observe(t.Context(), m.lacks(), !lost); !got.Equal(want) {
				t.Fatalf("seed %d, step %d: got %q, want %q", seed, step, got, want)
			}
		}
	}
}
