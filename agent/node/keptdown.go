package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	// keptFile in the agent's data directory says who has stopped mysqld. It is not
	// started before that is taken back, by this agent or the next.
	keptFile = "mysqld-stopped"
	// keptEvery is how often somebody else's start of a mysqld that is kept down is
	// looked for.
	keptEvery = 2 * time.Second
)

// ErrStays is why a mysqld that somebody wants to stop goes on.
var ErrStays = errors.New("it goes on running")

func (n *Node) keptFile() string { return filepath.Join(n.cfg.DataDir, keptFile) }

// keptBy is who has stopped mysqld; "" if nobody.
func (n *Node) keptBy() string {
	text, err := os.ReadFile(n.keptFile())
	if err != nil {
		return ""
	}
	if by := strings.TrimSpace(string(text)); by != "" {
		return by
	}
	return "somebody"
}

// StopMysqld ends mysqld in an orderly way, for somebody who has made sure that this is no
// primary that others could succeed. It stays down until StartMysqld, also when the agent
// is started anew, but where by is "".
func (n *Node) StopMysqld(ctx context.Context, by string) error {
	w, ok := As[stopper](n.md)
	if !ok {
		return errors.New("there is no mysqld here")
	}
	select { // no order meets half of it
	case n.exec.turn <- struct{}{}:
		defer func() { <-n.exec.turn }()
	case <-ctx.Done():
		return fmt.Errorf("another order is being carried out: %w", ctx.Err())
	}
	kept, down := n.keptBy() != "", false
	n.sup.change(func() { down, n.sup.down, n.sup.ordered = n.sup.down, true, false })
	alive := false
	err := n.betweenStarts(ctx, func() { // one that comes up now would be taken for somebody's
		alive = n.md.Alive()
		n.sup.stopping = alive // else there is no end of it that would be noticed
	})
	if err == nil && by != "" {
		err = writeDurably(n.keptFile(), by+"\n")
	}
	gen := n.fence.armed()
	if err == nil && alive {
		err = w.Stop(ctx)
	}
	if err != nil {
		if !kept { // else it stays down, as it was
			_ = os.Remove(n.keptFile())
		}
		n.sup.change(func() { n.sup.down, n.sup.stopping = down, false })
		signal(n.sup.wake)
		return fmt.Errorf("%w: %w", ErrStays, err)
	}
	n.fence.disarm(gen)
	n.closed(false)
	n.leavesFirst()
	n.Trigger()
	return nil
}

// StopForShutdown is StopMysqld for a host that is stopping: the next agent starts mysqld again.
func (n *Node) StopForShutdown(ctx context.Context) error {
	if err := n.StopMysqld(ctx, ""); err != nil {
		return err
	}
	n.sup.change(func() { n.sup.ended = true })
	n.Trigger()
	return nil
}

// StartMysqld takes StopMysqld back and waits until mysqld runs. A former primary is
// started by the group's order, when it is clear what of its last rows stays.
func (n *Node) StartMysqld(ctx context.Context) error {
	if err := os.Remove(n.keptFile()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return n.awaitUp(ctx, n.allowStart())
}

// startAgain is StartMysqld for whoever has stopped mysqld for a moment, unless a person
// has stopped it since.
func (n *Node) startAgain(ctx context.Context) error {
	select {
	case n.exec.turn <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	by, failed := n.keptBy(), uint64(0)
	if by == "" {
		failed = n.allowStart()
	}
	<-n.exec.turn
	if by != "" {
		return fmt.Errorf("it was stopped by %s meanwhile", by)
	}
	return n.awaitUp(ctx, failed)
}

// allowStart has mysqld started again, and says how many starts have failed before.
func (n *Node) allowStart() (failed uint64) {
	n.sup.change(func() { n.sup.down, n.sup.ended, failed = false, false, n.sup.failed })
	signal(n.sup.wake)
	n.Trigger()
	return failed
}

// awaitUp waits until mysqld runs, for which it may fail once more.
func (n *Node) awaitUp(ctx context.Context, before uint64) error {
	for {
		n.sup.mu.Lock()
		err, failed, changed := n.sup.err, n.sup.failed-before, n.sup.changed
		n.sup.mu.Unlock()
		if n.isUp() {
			return nil
		}
		if failed > 1 {
			return fmt.Errorf("mysqld does not start: %w", err)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// keepKept keeps a mysqld down that an earlier agent was told to stop, until somebody
// starts it, by whatever means.
func (n *Node) keepKept(ctx context.Context) error {
	for wait.Idle(ctx, keptEvery) == nil {
		n.sup.mu.Lock()
		stopping := n.sup.stopping
		n.sup.mu.Unlock()
		if n.keptBy() == "" || stopping {
			continue
		}
		found := n.isUp()
		if !found {
			found, _ = n.md.Adopt(ctx)
		}
		if found {
			n.log.Warn("somebody has started mysqld, which was kept down", "pid", n.md.PID())
			_ = os.Remove(n.keptFile())
			n.sup.change(func() { n.sup.down = false })
			signal(n.sup.wake)
		}
	}
	return ctx.Err()
}

// keptProblem is what reports say of it.
func (n *Node) keptProblem() (raftfsm.Problem, bool) {
	by := n.keptBy()
	n.sup.mu.Lock()
	ended := n.sup.ended
	n.sup.mu.Unlock()
	if by == "" && ended {
		return raftfsm.Problem{Code: coded.CodeKeptDown, Text: "mysqld was ended for a shutdown of this host, and stays down until `ha mysqld start` or until the agent is restarted"}, true
	}
	return raftfsm.Problem{Code: coded.CodeKeptDown, Text: "mysqld was stopped by " + by + " and stays down until `ha mysqld start`"}, by != ""
}

// writeDurably makes a small file that survives a loss of power.
func writeDurably(path, text string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	err = errors.Join(err, f.Sync(), f.Close())
	if err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
