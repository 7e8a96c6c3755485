package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ha/mysqlctl"
)

// patient is a [Mysqld] that may take as long to start as it does something.
type patient interface {
	Starting(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
}

// starting gives a context for a start of md.
func (n *Node) starting(ctx context.Context, md Mysqld) (context.Context, context.CancelFunc) {
	if p, ok := As[patient](md); ok {
		return p.Starting(ctx, n.cfg.StartTimeout)
	}
	return context.WithTimeout(ctx, n.cfg.StartTimeout)
}

// errStillStarting is about a start that takes longer than a copy of the data waits for it.
var errStillStarting = errors.New("it starts for too long, and its data are to be replaced")

// upForCopy has mysqld started to make a copy. A start may take hours; the copy takes the
// place of what it recovers, and does not wait for that.
func (n *Node) upForCopy(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, n.cfg.StartTimeout)
	defer cancel()
	err := n.ensureUp(limited)
	if err == nil || ctx.Err() != nil || limited.Err() == nil {
		return err
	}
	return errors.Join(errStillStarting, n.kill(ctx, KillReplaced, errStillStarting))
}

// holdForCopy keeps mysqld from being started on data that are to be replaced. A start that
// has taken longer than a copy waits for it is ended.
func (n *Node) holdForCopy(ctx context.Context) error {
	if n.startingFor() > n.cfg.StartTimeout {
		if err := n.kill(ctx, KillReplaced, errStillStarting); err != nil {
			return err
		}
	}
	return n.hold(ctx)
}

// endAbandonedClone kills mysqld if err says that its CLONE cannot be ended otherwise. That holds up
// every later copy.
func (n *Node) endAbandonedClone(ctx context.Context, err error) error {
	if !errors.Is(err, mysqlctl.ErrAbandoned) {
		return err
	}
	return errors.Join(err, n.kill(context.WithoutCancel(ctx), KillReplaced, fmt.Errorf("a CLONE that was given up blocks the next one: %w", err)))
}

// cloned is progress of a copy by CLONE, whose threads may do much before more comes.
func (w *copyWatch) cloned(p mysqlctl.CloneProgress) {
	if p.Work != w.last.Work {
		w.moved = w.n.clock.Boottime()
	}
	w.progress(p)
}
