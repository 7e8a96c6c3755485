package raftnode

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// recoveryGap is how many Raft indexes a recovery skips. The lost nodes may have committed entries that no survivor
// has, and the recovered group must not reuse their indexes.
const recoveryGap = 1 << 20

// FormedFSM is a [raft.FSM] that is notified when its group is recovered.
type FormedFSM interface {
	// Formed is called during a recovery, once all entries of the old log are applied. An error aborts the recovery.
	Formed(index uint64, note []byte) error
}

// errPromiseExpired means that this node's reservation to recover the group expired while it queried the surviving nodes.
var errPromiseExpired = fmt.Errorf("querying the other nodes took longer than %s, so another node may have started to recover the Raft group meanwhile",
	PromiseDuration)

// GiveUp schedules a recovery for the next [Open], in which this node becomes the only voter, keeps its
// whole log, and permanently excludes the lost nodes. above is the highest log index that any surviving
// node has seen. GiveUp is atomic and durable, and has no effect before that Open. The caller must
// call [Node.Promise] for this node before it queries the other nodes.
func (n *Node) GiveUp(lost []GivenUp, above uint64, note []byte) (Generation, error) {
	if !n.HasState() {
		return Generation{}, errors.New("this node has never been in a Raft group")
	}
	a := n.generation
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.current.Excludes(a.id):
		return Generation{}, fmt.Errorf("%w (recovery %s)", ErrGivenUp, a.current)
	case a.pending != nil:
		return Generation{}, errors.New("the group is already being recovered")
	case !n.promised():
		return Generation{}, errPromiseExpired
	}
	next := Generation{Number: a.current.Number + 1, ID: rand.Text()[:8], GivenUp: slices.Concat(a.current.GivenUp, lost)}
	form := &pendingRecovery{Index: max(n.raft.LastIndex(), above) + recoveryGap, Note: note}
	if err := a.write(generationRecord{next, form}); err != nil {
		return Generation{}, err
	}
	a.pending = form
	return next, nil
}

// finishRecovery performs the recovery that GiveUp scheduled. It can be rerun after a crash at any point.
func (s *store) finishRecovery(cfg Config, a *generationStore) error {
	if a.pending == nil {
		return nil
	}
	end, err := s.mark(cfg.ID)
	if err != nil {
		return err
	}
	if end.index < a.pending.Index {
		if err := s.recoverySnapshot(cfg, a.pending, end); err != nil {
			return err
		}
	}
	// Delete the log: it holds the old configuration, and entries that may conflict with other nodes'.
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
	if err := a.write(generationRecord{Generation: a.current}); err != nil {
		return err
	}
	a.pending = nil
	cfg.Logger.Warn("the Raft group was recovered with this node as its only voter", "recovery", a.current, "index", end.index)
	return nil
}

// recoverySnapshot saves a snapshot that includes every entry of the log, even uncommitted ones, which the lost nodes may have committed.
func (s *store) recoverySnapshot(cfg Config, f *pendingRecovery, end mark) error {
	if _, err := replay(s, cfg.FSM, end.index); err != nil {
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
	_, encoder := raft.NewInmemTransport("") // only used to encode addresses
	alone := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(cfg.ID), Address: raft.ServerAddress(cfg.Addr)}}}
	sink, err := s.snaps.Create(raft.SnapshotVersionMax, f.Index, end.last, alone, 1, encoder)
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	if err := snapshot.Persist(sink); err != nil {
		return errors.Join(fmt.Errorf("snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

// replaced reports whether the newest snapshot comes from a recovery on another node, which makes this node's log obsolete.
func (s *store) replaced() bool {
	last, err := s.disk.LastIndex()
	snaps, listErr := s.snaps.List()
	return err == nil && listErr == nil && last > 0 && len(snaps) > 0 && snaps[0].Index >= last+recoveryGap
}

// IsMonotonic makes Raft delete the whole log after installing a recovery snapshot. Otherwise this
// node could replicate old entries that are not in the recovered group's history.
func (d *disk) IsMonotonic() bool { return d.replaced() }

// Stored identifies the last entry in a node's Raft log.
type Stored struct {
	// Last and Index are the Raft term and the index of that entry.
	Last  uint64 `json:"last"`
	Index uint64 `json:"index"`
}

// AheadOf reports whether the log that ends at s is more up to date than the one that ends at o, as Raft defines it.
func (s Stored) AheadOf(o Stored) bool {
	return mark{last: s.Last, index: s.Index}.ahead(mark{last: o.Last, index: o.Index})
}

// Stored returns the position of this node's log.
func (n *Node) Stored() (Stored, error) {
	m, err := n.store.mark(n.cfg.ID)
	return Stored{m.last, m.index}, err
}

// LastSeen returns the last time that this node is known to have been in a working Raft group, or zero
// if that is unknown. The time may come from this node's clock or from a former leader's.
func (n *Node) LastSeen() time.Time {
	seen := n.raft.LastContact()
	if led := n.led.Load(); led != nil && led.After(seen) {
		seen = *led
	}
	var entry raft.Log
	if last, err := n.store.log.LastIndex(); err == nil && last > 0 && n.store.log.GetLog(last, &entry) == nil && entry.AppendedAt.After(seen) {
		seen = entry.AppendedAt
	}
	return seen
}
