package raftnode

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"ha/internal/wait"
)

// Node is a running member of the Raft group. Its methods may be used from any goroutine.
type Node struct {
	cfg        Config
	raft       *raft.Raft
	peers      *transport
	store      *store
	marks      *marks
	generation *generationStore
	promise    promise
	leadership chan bool
	muted      atomic.Bool               // true while the disk hangs; a leader then sends no entries or heartbeats
	led        atomic.Pointer[time.Time] // when this node last lost leadership
	mismatches mismatches

	fatalOnce sync.Once
	stuck     stuckTransfer
	notify    chan bool     // Raft's NotifyCh
	started   chan struct{} // closed once the raft field has been set
	stop      chan struct{} // closed to stop the node's goroutines
	haltOnce  sync.Once
	halted    raft.Future // the result of Halt
	stopOnce  sync.Once
	wg        sync.WaitGroup
}

// Open starts the node from its directory. It never bootstraps: with an empty directory the node
// waits for a leader to add it, after [Node.ExpectJoin]. When Open returns, the FSM has applied every entry
// that the store records as committed. After a crash, that record may lack the last second's commits.
// If the store is in use, Open returns [ErrLocked] within a second.
func Open(cfg Config) (*Node, error) {
	cfg = cfg.withDefaults()
	st, err := openStore(cfg)
	if err != nil {
		return nil, err
	}
	n, err := open(cfg, st)
	if err != nil {
		_ = st.close()
		return nil, err
	}
	return n, nil
}

func open(cfg Config, st *store) (*Node, error) {
	if err := st.checkMarks(cfg); err != nil {
		return nil, err
	}
	generation, err := openGenerationStore(cfg.Dir, cfg.ID)
	if err != nil {
		return nil, err
	}
	if err := st.finishRecovery(cfg, generation); err != nil {
		return nil, fmt.Errorf("recover the Raft group: %w", err)
	}
	fsm, err := replay(st, cfg.FSM, st.committed)
	if err != nil {
		return nil, fmt.Errorf("replay the Raft log: %w", err)
	}
	if cfg.ProbeDisk == nil {
		scratch, err := openScratch(cfg.Dir)
		if err != nil {
			return nil, openError(cfg.Dir, err)
		}
		st.scratch = scratch
		cfg.ProbeDisk = scratch.probe
	}

	n := &Node{
		cfg:        cfg,
		store:      st,
		marks:      newMarks(st, cfg),
		generation: generation,
		leadership: make(chan bool, 1),
		notify:     make(chan bool, 8),
		started:    make(chan struct{}),
		stop:       make(chan struct{}),
		stuck:      stuckTransfer{bound: 2 * cfg.Timing.Election},
		mismatches: newMismatches(),
	}
	st.disk.fatal = n.fatal
	if len(cfg.Marks) > 0 {
		st.disk.beforeTruncate = n.marks.beforeTruncate
	}
	n.peers = newTransport(n)
	rc := cfg.raftConfig()
	rc.NotifyCh = n.notify
	n.raft, err = raft.NewRaft(rc, fsm, st.log, st.disk, st.snaps, n.peers)
	if err != nil {
		_ = n.peers.Close()
		return nil, fmt.Errorf("start Raft: %w", err)
	}
	if n.raft.LastIndex() > 0 { // the node has been in a group
		n.ExpectJoin()
	}
	close(n.started)
	n.wg.Go(n.watchLeadership)
	n.wg.Go(n.runCommitSaver)
	n.wg.Go(n.watchDisk)
	n.wg.Go(n.runMarks)
	return n, nil
}

// HasState reports whether the node was ever in a Raft group, that is, whether it has a log, a term or a snapshot.
func (n *Node) HasState() bool {
	return n.raft.CurrentTerm() > 0 || n.raft.LastIndex() > 0
}

// Bootstrap creates a group with this node as its only voter. Only the host chosen to bootstrap may
// call it. It fails on a node that already has a Raft log, term or snapshot.
func (n *Node) Bootstrap() error {
	return n.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{
		Suffrage: raft.Voter,
		ID:       raft.ServerID(n.cfg.ID),
		Address:  raft.ServerAddress(n.cfg.Addr),
	}}}).Error()
}

// Halt makes the node stop taking part, so that the others can elect a leader. It does not wait, and the store stays
// open and locked until Shutdown.
func (n *Node) Halt() {
	n.haltOnce.Do(func() { n.halted = n.raft.Shutdown() })
}

// Shutdown stops the node and closes its listener and store. If ctx is done first, the disk is probably
// hanging. The store then stays open, and the process must exit.
func (n *Node) Shutdown(ctx context.Context) error {
	done := make(chan error, 1)
	go func() {
		n.Halt()
		err := n.halted.Error() // waits, and closes the transport
		n.stopOnce.Do(func() { close(n.stop) })
		n.wg.Wait()
		n.store.saveCommit(n.raft.CommitIndex())
		n.marks.update(n.raft.CurrentTerm(), n.raft.LastIndex())
		done <- errors.Join(err, n.store.close())
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("stop Raft: %w", ctx.Err())
	}
}

// watchLeadership drains Raft's NotifyCh, because Raft blocks while that channel is full.
func (n *Node) watchLeadership() {
	leading := false
	for {
		select {
		case now := <-n.notify:
			if leading && !now {
				until := time.Now()
				n.led.Store(&until)
			}
			leading = now
			n.publishLeadership(leading)
		case <-n.stop:
			if leading {
				n.publishLeadership(false)
			}
			return
		}
	}
}

// publishLeadership sends to the Leadership channel, replacing an unread value.
func (n *Node) publishLeadership(leading bool) {
	for {
		select {
		case n.leadership <- leading:
			return
		default:
		}
		select {
		case <-n.leadership:
		default:
		}
	}
}

// runCommitSaver writes the commit index to disk, because Raft keeps it only in memory. It writes at most once a
// second, and only if the index has changed.
func (n *Node) runCommitSaver() {
	for n.sleep(time.Second) {
		n.store.saveCommit(n.raft.CommitIndex())
	}
}

// sleep waits for about d. It returns false if the node stops first.
func (n *Node) sleep(d time.Duration) bool {
	select {
	case <-time.After(wait.About(d)):
		return true
	case <-n.stop:
		return false
	}
}

// Leadership delivers true when this node becomes the leader, and false when it stops being the leader.
// An unread value is replaced by the next, so true may follow true if the node was elected again.
func (n *Node) Leadership() <-chan bool { return n.leadership }

// Leader returns the leader that this node knows of, or empty strings.
func (n *Node) Leader() (id, addr string) {
	a, i := n.raft.LeaderWithID()
	return string(i), string(a)
}

// OnAnswer registers f to be called for each heartbeat response, five times a second per peer.
func (n *Node) OnAnswer(f func(id string)) { n.peers.alive.Store(&f) }

// IsLeader reports whether this node believes that it is the leader; see [Node.VerifyLeader].
func (n *Node) IsLeader() bool { return n.raft.State() == raft.Leader }

// Term returns the current Raft term.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }

// LastIndex returns the index of the last entry on this node's disk, committed or not.
func (n *Node) LastIndex() uint64 { return n.raft.LastIndex() }

// AppliedIndex returns the last index that Raft has passed to the FSM, which may still be applying
// it. After [Open] the FSM is ahead of this index until a leader makes contact.
func (n *Node) AppliedIndex() uint64 { return n.raft.AppliedIndex() }

// LastContact returns the time since the leader last contacted this node. It is 0 on the leader, and negative if there was no contact.
func (n *Node) LastContact() time.Duration {
	if n.IsLeader() {
		return 0
	}
	last := n.raft.LastContact()
	if last.IsZero() {
		return -1
	}
	return time.Since(last)
}
