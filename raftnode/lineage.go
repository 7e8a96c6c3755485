package raftnode

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"ha/coded"
	"ha/raftfsm"
	"ha/xtra"
)

// ErrGivenUp says that a person took this node for lost: its group was formed anew without it. With the
// others that were given up it might find a majority of the old group, and a primary of its own.
var ErrGivenUp = errors.New("this node was given up when its group was recovered")

// Lineage tells a group from what it was before a person gave up a majority of it. Each node keeps the
// newest that it has heard of.
type Lineage struct {
	// Number counts the recoveries; 0: there was none.
	Number uint64 `json:"number,omitempty"`
	// ID is random: of two recoveries that did not know of each other one counts.
	ID string `json:"id,omitempty"`
	// GivenUp are the members that were left behind, in all of them.
	GivenUp []GivenUp `json:"given_up,omitempty"`
}

// GivenUp is a node that was left behind. Its id is never used again: with an empty directory it is
// another node.
type GivenUp struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// After says that l replaces o.
func (l Lineage) After(o Lineage) bool {
	return cmp.Or(cmp.Compare(l.Number, o.Number), strings.Compare(l.ID, o.ID)) > 0
}

// Gave says that the node with this id was left behind.
func (l Lineage) Gave(id string) bool {
	return slices.ContainsFunc(l.GivenUp, func(g GivenUp) bool { return g.ID == id })
}

// String gives what [ParseLineage] reads: number and id, or nothing.
func (l Lineage) String() string {
	if l.Number == 0 {
		return ""
	}
	return fmt.Sprintf("%d-%s", l.Number, l.ID)
}

// ParseLineage reads what [Lineage.String] gives; all else is no lineage.
func ParseLineage(s string) Lineage {
	var l Lineage
	if n, err := fmt.Sscanf(s, "%d-%s", &l.Number, &l.ID); n != 2 || err != nil {
		return Lineage{}
	}
	return l
}

// lineageFile is beside the Raft store.
const lineageFile = "lineage.json"

// ancestry is the file, and what this node makes of it.
type ancestry struct {
	dir, id string

	mu  sync.Mutex
	now Lineage
	// form is what the next Open is to do first; nil: nothing.
	form *formation
}

// formation is how a group is formed anew.
type formation struct {
	// Index is that of the first snapshot, beyond all that the old group can have used.
	Index uint64 `json:"index"`
	// Note is for the FSM.
	Note json.RawMessage `json:"note,omitempty"`
}

// stored is what the file holds.
type stored struct {
	Lineage
	Form *formation `json:"form,omitempty"`
}

// openAncestry fails with [ErrGivenUp] where this node has none that goes on.
func openAncestry(dir, id string) (*ancestry, error) {
	a := &ancestry{dir: dir, id: id}
	b, err := os.ReadFile(filepath.Join(dir, lineageFile))
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	}
	var s stored
	if err == nil {
		err = json.Unmarshal(b, &s)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrTorn, lineageFile, err)
	}
	a.now, a.form = s.Lineage, s.Form
	if a.now.Gave(id) {
		return nil, fmt.Errorf("%w (recovery %s)", ErrGivenUp, a.now)
	}
	return a, nil
}

// write has to be called with the lock held.
func (a *ancestry) write(s stored) error {
	b, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return xtra.ReplaceDurably(filepath.Join(a.dir, lineageFile), append(b, '\n'), 0o600)
}

func (a *ancestry) get() Lineage {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.now
}

// learn keeps a newer lineage. What is about to be formed here comes first: it is told of that afterwards.
func (a *ancestry) learn(l Lineage) (ended bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !l.After(a.now) || a.form != nil {
		return false, nil
	}
	err = a.write(stored{Lineage: l})
	if ended = l.Gave(a.id); err == nil || ended { // who was given up is silent, also on a full disk
		a.now = l
	}
	return ended, err
}

// bars says why this node does not speak with another one of its old group.
func (a *ancestry) bars(id string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.now.Number == 0:
		return nil
	case a.now.Gave(a.id):
		return ErrGivenUp
	case a.now.Gave(id):
		return refusal{a.now}
	}
	return nil
}

// refusal is what a node hears that was given up. Raft's transport brings its text.
type refusal struct{ by Lineage }

func (r refusal) Error() string { return fmt.Sprintf(raftfsm.LeftBehindFormat, r.by) }

// refusedBy finds the lineage in an error that another node has answered with.
func refusedBy(err error) (l Lineage, ok bool) {
	if err == nil {
		return l, false
	}
	text, ok := strings.CutPrefix(err.Error(), coded.CodeLeftBehind+" ")
	if !ok {
		return l, false
	}
	word, _, _ := strings.Cut(text, ":")
	l = ParseLineage(word)
	return l, l.Number > 0
}

// Lineage gives the newest lineage that this node has heard of.
func (n *Node) Lineage() Lineage { return n.line.get() }

// Learn takes another node's lineage if it is newer. Where this node was given up it is silent from then on,
// and [Config].Fatal hears of [ErrGivenUp]; it is never opened again.
func (n *Node) Learn(l Lineage) error {
	ended, err := n.line.learn(l)
	if ended {
		n.fatal(fmt.Errorf("%w (recovery %s)", ErrGivenUp, l))
	}
	return err
}

// speak has something said to a peer, unless one of the two was given up, and hears if that is so.
func (p *patient) speak(id raft.ServerID, say func() error) error {
	if err := p.n.line.bars(string(id)); err != nil {
		return err
	}
	err := say()
	if l, ok := refusedBy(err); ok {
		l.GivenUp = []GivenUp{{ID: p.n.cfg.ID}}
		_ = p.n.Learn(l) // it ends, whether that could be written or not
	}
	return err
}
