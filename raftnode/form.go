package raftnode

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// formGap lies between what a recovered group knows of its old log and its first own entry. The lost ones
// may have committed entries that nobody else has, and told others of their indexes.
const formGap = 1 << 20

// FormedFSM is an [raft.FSM] that wants to know when its group was formed anew.
type FormedFSM interface {
	// Formed comes after the last entry of the old group. An error takes the formation back.
	Formed(index uint64, note []byte) error
}

// errPromiseOver is why a node that asked for too long does not form the group anew.
var errPromiseOver = fmt.Errorf("the others were asked for longer than %s, and may have let somebody else recover the group", PromiseLasts)

// GiveUp has the next [Open] form the group anew: this node as its only voter, with all that its store
// holds, and never a word with the lost ones again. above is the highest index that others have heard of
// the old group. Until the next Open nothing changes. A crash before GiveUp returns leaves all or nothing
// of it, a later one nothing undone. This node has to [Node.Promise] it to itself before others are asked.
func (n *Node) GiveUp(lost []GivenUp, above uint64, note []byte) (Lineage, error) {
	if !n.HasState() {
		return Lineage{}, errors.New("this node has never been in a group")
	}
	a := n.line
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.now.Gave(a.id):
		return Lineage{}, fmt.Errorf("%w (recovery %s)", ErrGivenUp, a.now)
	case a.form != nil:
		return Lineage{}, errors.New("the group is being formed anew")
	case !n.promised():
		return Lineage{}, errPromiseOver
	}
	next := Lineage{Number: a.now.Number + 1, ID: rand.Text()[:8], GivenUp: slices.Concat(a.now.GivenUp, lost)}
	form := &formation{Index: max(n.raft.LastIndex(), above) + formGap, Note: note}
	if err := a.write(stored{next, form}); err != nil {
		return Lineage{}, err
	}
	a.form = form
	return next, nil
}

// form does what GiveUp has written down. It may have been ended at any point and is begun again.
func (s *store) form(cfg Config, a *ancestry) error {
	if a.form == nil {
		return nil
	}
	end, err := s.mark(cfg.ID)
	if err != nil {
		return err
	}
	if end.index < a.form.Index {
		if err := s.formSnapshot(cfg, a.form, end); err != nil {
			return err
		}
	}
	// The old group's configuration is in there, and entries that others may have otherwise.
	first, err := s.log.FirstIndex()
	last, lastErr := s.log.LastIndex()
	if err = errors.Join(err, lastErr); err == nil && last > 0 {
		err = s.log.DeleteRange(first, last)
	}
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.write(stored{Lineage: a.now}); err != nil {
		return err
	}
	a.form = nil
	cfg.Logger.Warn("the Raft group was formed anew, with this node as its only voter", "recovery", a.now, "index", end.index)
	return nil
}

// formSnapshot keeps the state after the last entry, committed or not: the lost ones may have committed it.
func (s *store) formSnapshot(cfg Config, f *formation, end mark) error {
	if _, err := replayUpTo(s, cfg.FSM, end.index); err != nil {
		return err
	}
	if fsm, ok := cfg.FSM.(FormedFSM); ok {
		if err := fsm.Formed(f.Index, f.Note); err != nil {
			return err
		}
	}
	snapshot, err := cfg.FSM.Snapshot()
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	defer snapshot.Release()
	_, nobody := raft.NewInmemTransport("") // it encodes addresses
	alone := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(cfg.ID), Address: raft.ServerAddress(cfg.Addr)}}}
	sink, err := s.snaps.Create(raft.SnapshotVersionMax, f.Index, end.last, alone, 1, nobody)
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	if err := snapshot.Persist(sink); err != nil {
		return errors.Join(fmt.Errorf("snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

// replaced says that the newest snapshot is the first of a group that was formed anew elsewhere.
func (s *store) replaced() bool {
	last, err := s.disk.LastIndex()
	snaps, listErr := s.snaps.List()
	return err == nil && listErr == nil && last > 0 && len(snaps) > 0 && snaps[0].Index >= last+formGap
}

// IsMonotonic has Raft remove the whole log when it has installed such a snapshot. Some of its entries may
// not be in the group's history, and this node would send them to others.
func (d *disk) IsMonotonic() bool { return d.replaced() }

// Stored is how far a node's store has come.
type Stored struct {
	// Last is the term of the last entry, Index its index.
	Last  uint64 `json:"last"`
	Index uint64 `json:"index"`
}

// Beyond says that s may hold committed entries that o lacks, as Raft itself judges it in elections.
func (s Stored) Beyond(o Stored) bool {
	return mark{last: s.Last, index: s.Index}.ahead(mark{last: o.Last, index: o.Index})
}

// Stored gives how far this node's store has come.
func (n *Node) Stored() (Stored, error) {
	m, err := n.store.mark(n.cfg.ID)
	return Stored{m.last, m.index}, err
}

// Heard is when this node surely was a part of the working group the last time, by its own clock or that of
// a former leader; zero: not known.
func (n *Node) Heard() time.Time {
	heard := n.raft.LastContact()
	if led := n.led.Load(); led != nil && led.After(heard) {
		heard = *led
	}
	var entry raft.Log
	if last, err := n.store.log.LastIndex(); err == nil && last > 0 && n.store.log.GetLog(last, &entry) == nil && entry.AppendedAt.After(heard) {
		heard = entry.AppendedAt
	}
	return heard
}
