// This file stores which recovery from a lost quorum is the latest, and refuses the nodes that it excluded.

package raftnode

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/raftfsm"
)

// ErrGivenUp means that an operator declared this node lost and recovered the group without it. The
// node must not run: the excluded nodes could form a majority of the old group and elect a second primary.
var ErrGivenUp = errors.New("this node was declared lost when its group was recovered")

// Generation identifies the latest recovery of a Raft group. It changes when an operator recovers the
// group after the loss of its majority. Each node stores the newest generation that it has seen.
type Generation struct {
	// Number counts the recoveries of the group. It is 0 if there were none.
	Number uint64 `json:"number,omitempty"`
	// ID is random. It breaks the tie between two independent recoveries.
	ID string `json:"id,omitempty"`
	// GivenUp lists the members excluded by all recoveries so far.
	GivenUp []GivenUp `json:"given_up,omitempty"`
}

// GivenUp is a node that an operator declared lost when recovering the group. The host can rejoin only with an empty directory and a new id.
type GivenUp struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// After reports whether l is a newer recovery than o.
func (l Generation) After(o Generation) bool {
	return cmp.Or(cmp.Compare(l.Number, o.Number), strings.Compare(l.ID, o.ID)) > 0
}

// Excludes reports whether a recovery excluded the node with this id.
func (l Generation) Excludes(id string) bool {
	return slices.ContainsFunc(l.GivenUp, func(g GivenUp) bool { return g.ID == id })
}

// String returns "number-id", or "" if there was no recovery.
func (l Generation) String() string {
	if l.Number == 0 {
		return ""
	}
	return fmt.Sprintf("%d-%s", l.Number, l.ID)
}

// ParseGeneration parses the result of [Generation.String]. Other input yields the zero value.
func ParseGeneration(s string) Generation {
	var l Generation
	if n, err := fmt.Sscanf(s, "%d-%s", &l.Number, &l.ID); n != 2 || err != nil {
		return Generation{}
	}
	return l
}

// generationStore holds the latest recovery of the Raft group that this node knows of, and persists it in statefile.Lineage.
type generationStore struct {
	dir, id string

	mu      sync.Mutex
	current Generation
	// pending is the recovery that the next Open must perform, or nil.
	pending *pendingRecovery
}

// pendingRecovery is a recovery scheduled by [Node.GiveUp].
type pendingRecovery struct {
	// Index is the Raft index of the recovered group's first snapshot. It exceeds every index of the old group.
	Index uint64 `json:"index"`
	// Note is the caller's description of the recovery, which is passed to [FormedFSM.Formed].
	Note json.RawMessage `json:"note,omitempty"`
}

// generationRecord is the content of statefile.Lineage.
type generationRecord struct {
	Generation
	Form *pendingRecovery `json:"form,omitempty"`
}

// openGenerationStore loads statefile.Lineage from dir. It returns [ErrGivenUp] if a recovery excluded this node.
func openGenerationStore(dir, id string) (*generationStore, error) {
	a := &generationStore{dir: dir, id: id}
	s, _, err := statefile.ReadJSON[generationRecord](statefile.Lineage.In(dir))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrIncomplete, err)
	}
	a.current, a.pending = s.Generation, s.Form
	if a.current.Excludes(id) {
		return nil, fmt.Errorf("%w (recovery %s)", ErrGivenUp, a.current)
	}
	return a, nil
}

// write replaces statefile.Lineage durably. The caller holds a.mu.
func (a *generationStore) write(s generationRecord) error {
	b, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return statefile.Lineage.In(a.dir).Write(append(b, '\n'))
}

func (a *generationStore) get() Generation {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.current
}

// learn stores the generation l if it is newer, and reports whether l excludes this node.
// While this node has its own recovery pending, l is ignored; peers send it again later.
func (a *generationStore) learn(l Generation) (ended bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !l.After(a.current) || a.pending != nil {
		return false, nil
	}
	err = a.write(generationRecord{Generation: l})
	if ended = l.Excludes(a.id); err == nil || ended { // an excluded node must stop even if the write fails
		a.current = l
	}
	return ended, err
}

// checkPeer returns an error if a recovery excluded this node or the peer.
func (a *generationStore) checkPeer(id string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.current.Number == 0:
		return nil
	case a.current.Excludes(a.id):
		return ErrGivenUp
	case a.current.Excludes(id):
		return refusal{a.current}
	}
	return nil
}

// refusal is the error sent to a node that a recovery excluded. The receiver parses its text, which must not change.
type refusal struct{ by Generation }

func (r refusal) Error() string { return fmt.Sprintf(raftfsm.LeftBehindFormat, r.by) }

// refusedBy reports whether err says that a recovery excluded this node, and returns the generation of that recovery.
func refusedBy(err error) (l Generation, ok bool) {
	if err == nil {
		return l, false
	}
	text, ok := strings.CutPrefix(err.Error(), coded.CodeLeftBehind+" ")
	if !ok {
		return l, false
	}
	word, _, _ := strings.Cut(text, ":")
	l = ParseGeneration(word)
	return l, l.Number > 0
}

// Generation returns the newest recovery generation that this node has seen.
func (n *Node) Generation() Generation { return n.generation.get() }

// Learn adopts another node's recovery generation if it is newer. If it excludes this node, the node
// stops communicating, [Config].Fatal gets [ErrGivenUp], and the store can never be opened again.
func (n *Node) Learn(l Generation) error {
	ended, err := n.generation.learn(l)
	if ended {
		n.fatal(fmt.Errorf("%w (recovery %s)", ErrGivenUp, l))
	}
	return err
}

// call runs an RPC unless a recovery excluded this node or the peer. If the peer replies that this node was excluded, this node stops.
func (p *transport) call(id raft.ServerID, rpc func() error) error {
	if err := p.n.generation.checkPeer(string(id)); err != nil {
		return err
	}
	err := rpc()
	if l, ok := refusedBy(err); ok {
		l.GivenUp = []GivenUp{{ID: p.n.cfg.ID}}
		_ = p.n.Learn(l) // the node stops even if the exclusion cannot be written to disk
	}
	return err
}
