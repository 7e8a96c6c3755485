package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ha/agent/node/mysqld"
	"ha/agent/node/nodetest"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

// Doubts of all kinds, comparisons, deletions and rebuilds follow each other at random.
// Only a comparison or a copy of the primary ends a doubt.
func TestDoubtOutlivesTheCopyOfAReplica(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(b *bench) {
				w := newDoubtWorld(b, seed)
				for lease := uint64(1); lease <= 8; lease++ {
					w.changeDoubt()
					w.rebuild(lease)
				}
			})
		})
	}
}

// mysqld keeps answering, with the same UUID, after its files and the marks among them are gone.
func TestDoubtOutlivesADeletionUnderARunningServer(t *testing.T) {
	inBubble(t, func(b *bench) {
		newDoubtWorld(b, 0)
		if err := datadir.Distrust(b.md.Dir, "a crash"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if err := os.Remove(statefile.Unverified.In(b.md.Dir).String()); err != nil { // rm gets to the mark first
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		if err := errors.Join(os.RemoveAll(b.md.Dir), os.Mkdir(b.md.Dir, 0o700)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		b.mustOrder(rebuildOrder(1, 1))
		r := b.ended(1)
		if _, marked := datadir.ReadUnverified(b.md.Dir); !r.Done || !marked {
			t.Errorf("the copy of a replica is marked: %t, after %+v", marked, r)
		}
	})
}

// The coordinator has old data kept if they differ from the primary's, because they may be the right ones.
func TestOldDataThatDifferOutliveTheNextRebuild(t *testing.T) {
	for _, differs := range []bool{true, false} {
		inBubble(t, func(b *bench) {
			w := newDoubtWorld(b, 0)
			w.fromPrimary.Store(true)
			w.gap.Store(differs)
			for i, directory := range []string{".old", ".kept-1"} {
				lease := uint64(i + 1)
				o := rebuildOrder(1, lease)
				if i > 0 {
					o.Token = b.next()
				}
				b.mustOrder(o)
				b.within(time.Minute, "copied", func() bool {
					r := b.co.last().Rebuild
					return r != nil && r.Index == lease && r.Phase == raftfsm.CopyReady
				})
				b.mustOrder(raftfsm.Order{Token: b.next(), Op: raftfsm.OpSwap, Lease: lease, KeepOld: true})
				if r := b.ended(lease); !r.Done {
					t.Fatalf("%+v", r)
				}
				w.gap.Store(false)
				b.mustOrder(raftfsm.Order{Token: b.next(), Op: raftfsm.OpFollow, Source: source("n2")})
				time.Sleep(time.Minute)
				if why := b.n.Report().OldWhy; strings.HasSuffix(why, b.md.Dir+directory) != differs {
					t.Errorf("the old data differ: %t; after rebuild %d, %v are left and the report is %q", differs, lease, b.leftovers(), why)
				}
			}
		})
	}
}

// Replication errors, repairs and restarts of the agent follow each other at random. A rebuild then keeps the old data
// if any of the errors can have come from differing data.
func TestOldDataOutliveAReplicationError(t *testing.T) {
	showsDifference := map[int]bool{1062: true, 1032: true, 1138: true, 1054: true, 1205: false, 1114: false, 1927: false, 1: false, 1950: false, 0: false}
	numbers := slices.Sorted(maps.Keys(showsDifference))
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(b *bench) {
				w := newDoubtWorld(b, seed)
				b.mustOrder(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpFollow, Source: source("n2")})
				differs := false
				for range 2 {
					number := numbers[w.random.IntN(len(numbers))]
					differs = differs || showsDifference[number]
					w.failApplier(number)
					if w.random.IntN(2) == 0 {
						b.end()
						b.begin()
					}
				}
				b.mustOrder(rebuildOrder(b.next().Step, 1))
				if r := b.ended(1); !r.Done {
					t.Fatalf("%+v", r)
				}
				b.mustOrder(raftfsm.Order{Token: b.next(), Op: raftfsm.OpFollow, Source: source("n2")})
				time.Sleep(time.Minute)
				if kept := len(b.leftovers()) > 0; kept != differs {
					t.Errorf("the old data may differ: %t; they are kept: %t", differs, kept)
				}
			})
		})
	}
}

// failApplier shows an error for a few seconds, as if an operator then skipped the transaction. 0 is no error.
func (w *doubtWorld) failApplier(number int) {
	if number == 0 {
		return
	}
	w.b.md.Set(func(s *nodetest.State) { s.ApplierError = mysqlctl.ReplicaError{Number: number, Text: "failed"} })
	time.Sleep(5 * time.Second)
	w.b.md.Set(func(s *nodetest.State) { s.ApplierError = mysqlctl.ReplicaError{} })
}

type doubtWorld struct {
	b      *bench
	random *rand.Rand
	// inDoubt is what the test expects. unfinished is true from a failed rebuild until the next that succeeds.
	inDoubt, unfinished bool

	gap, fromPrimary, copyFails atomic.Bool
}

func newDoubtWorld(b *bench, seed uint64) *doubtWorld {
	w := &doubtWorld{b: b, random: rand.New(rand.NewPCG(seed, 0))}
	clone := func(f *nodetest.State) {
		f.OnClone = func(_ context.Context, dir string) error {
			if w.copyFails.Load() {
				return errTest
			}
			return nodetest.CloneFiles(dir)
		}
	}
	b.cfg.HasGap = w.gap.Load
	b.cfg.Primary = func() raftfsm.NodeID {
		if w.fromPrimary.Load() {
			return source("n2").Node
		}
		return "n3"
	}
	b.cfg.Scratch = func(string) *mysqld.Server {
		scratch := nodetest.New(b.t)
		scratch.Set(clone)
		return nodetest.Parts(scratch)
	}
	b.oldData()
	b.up()
	b.md.Set(clone)
	return w
}

func (w *doubtWorld) changeDoubt() {
	if w.unfinished { // the node may have no data
		return
	}
	dir := w.b.md.Dir
	var err error
	kind := w.random.IntN(7)
	switch kind {
	case 0:
		err = datadir.Distrust(dir, "a crash")
	case 1:
		err = datadir.NoteDifference(dir, "a row")
	case 2: // an operator's comparison is recorded only in the cluster's state
		w.gap.Store(true)
	case 3:
		err = datadir.Suspect(dir, "its replication had stopped", time.Now())
	default: // a comparison finds equal rows
		mark, _ := datadir.ReadUnverified(dir)
		err = datadir.Trust(dir, mark)
		w.b.n.NoteVerified()
	}
	w.inDoubt = kind <= 3
	if err != nil {
		w.b.t.Fatal(err)
	}
	time.Sleep(5 * time.Second)
	if w.random.IntN(3) == 0 {
		w.emptyByHand()
	}
}

// emptyByHand stops the agent, and gives the server other data without a mark, as if an operator had deleted its files.
func (w *doubtWorld) emptyByHand() {
	b := w.b
	b.end()
	for _, mark := range []statefile.File{statefile.Unverified, statefile.Suspect} {
		if err := os.RemoveAll(mark.In(b.md.Dir).String()); err != nil {
			b.t.Fatal(err)
		}
	}
	b.md.Set(func(s *nodetest.State) { s.UUID = fmt.Sprintf("%08x-0000-4000-8000-000000000000", w.random.Uint32()) })
	b.begin()
	time.Sleep(5 * time.Second)
}

func (w *doubtWorld) rebuild(lease uint64) {
	b := w.b
	w.fromPrimary.Store(w.random.IntN(3) == 0)
	w.copyFails.Store(w.random.IntN(4) == 0)
	o := rebuildOrder(1, lease)
	if lease > 1 {
		o.Token = b.next()
	}
	o.InPlace = w.random.IntN(2) == 0
	b.mustOrder(o)
	r := b.ended(lease)
	w.unfinished = !r.Done
	if w.unfinished != w.copyFails.Load() {
		b.t.Fatalf("rebuild %d: %+v", lease, r)
	}
	if w.unfinished {
		return
	}
	w.gap.Store(false) // the primary forgets a member's gap once that member has other data
	w.inDoubt = w.inDoubt && !w.fromPrimary.Load()
	if mark, marked := datadir.ReadUnverified(b.md.Dir); marked != w.inDoubt || mark.Difference != "" {
		b.t.Fatalf("after rebuild %d (in place: %t), the copy is marked: %t, with %+v", lease, o.InPlace, marked, mark)
	}
	if err := os.RemoveAll(b.n.place.Old()); err != nil { // too many old data would block the next rebuild
		b.t.Fatal(err)
	}
}
