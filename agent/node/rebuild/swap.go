package rebuild

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/agent/node/supervisor"
	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/xtra"
)

// stopTimeout is what a clean end of mysqld may take before the swap; it is
// killed then. Its data are kept beside the new ones either way.
const stopTimeout = 20 * time.Second

// archiveTimeout is how long a swap waits for an archive, which takes what the primary's
// checkpoint has.
const archiveTimeout = 15 * time.Second

// judgeTimeout bounds the first question to mysqld on a copy; judgeAgain is when it is
// asked again that could not answer.
const (
	judgeTimeout = time.Minute
	judgeAgain   = time.Second
)

// Swap stops mysqld and replaces its data by the copy. It is a separate order, so that a copy whose lease
// has ended is never installed: a newer order has arrived by then. Whatever forbids a rebuild at its start
// also forbids the swap.
func (rb *Rebuilder) Swap(ctx context.Context, o raftfsm.Order) error {
	now, floor, unlogged := rb.Report(), rb.mustHold(), rb.besideUnlogged()
	switch {
	case now == nil || now.Index != o.Lease:
		return coded.Refused(coded.CodeBusy, "there is no copy under lease %d yet", o.Lease)
	case now.Done || now.Phase == phaseStart:
		return nil
	case now.Err != "" || now.Phase != raftfsm.CopyReady:
		return coded.Refused(coded.CodeBusy, "the copy is not ready: %s", now.Phase)
	}
	if err := rb.holdForCopy(ctx); err != nil {
		return err
	}
	defer rb.sup.Release()
	old := xtra.Replaced{Keep: o.KeepOld, Floor: floor.String(), Unlogged: unlogged}
	if err := rb.mayCopyOver(ctx, o); err != nil {
		return err
	}
	rb.phase(phaseSwap)
	err := rb.finishSwap()
	switch {
	case err != nil:
	case rb.place.Lease() == o.Lease: // an earlier turn of the order has put it in place
		rb.cfg.OnReplaced()
		err = rb.tokens.SetRole(o.Token, lease.RoleNone)
	default:
		err = rb.putInPlace(ctx, o, old)
	}
	if err != nil {
		if ctx.Err() != nil { // a newer order came: this one may come again
			rb.phase(raftfsm.CopyReady)
		} else { // a full disk, say: nobody asks again, and the lease ends with the copy
			rb.end(err)
		}
		return err
	}
	close(rb.swapped)
	return nil
}

// finishSwap ends one that an earlier turn of the order has begun: what the data hold cannot
// be seen while they are half way, nor what is to be kept.
func (rb *Rebuilder) finishSwap() error {
	if !rb.place.Interrupted() || rb.md.Alive() {
		return nil
	}
	_, err := rb.place.Recover()
	return err
}

// mayCopyOver refuses to replace the data of a server that is open, or may be.
func (rb *Rebuilder) mayCopyOver(ctx context.Context, o raftfsm.Order) error {
	if rb.sup.IsUp() {
		st, err := rb.fence.StatusWithin(ctx, nodeutil.QueryTimeout)
		if err == nil && !st.SuperReadOnly {
			return coded.Refused(coded.CodeFailed, "a writable server is not rebuilt")
		}
	}
	return rb.mayReplace(o.Token.Epoch)
}

func (rb *Rebuilder) putInPlace(ctx context.Context, o raftfsm.Order, old xtra.Replaced) error {
	if err := rb.makeWay(); err != nil {
		return err
	}
	held, err := rb.lastPosition(ctx)
	known := err == nil
	if known {
		rb.awaitArchived(ctx, held)
	}
	if err := rb.sup.StopForReplace(ctx, stopTimeout); err != nil {
		return err
	}
	if !known {
		if held, err = rb.lastOnDisk(); err != nil { // then they are kept
			rb.log.Warn("what the old data hold is not known", "err", err)
		}
	}
	if err == nil {
		old.Position, old.Known = held.String(), true
	}
	rb.handOnLogs()
	if err := mysqlctl.CarryPersisted(rb.place.DataDir); err != nil {
		return fmt.Errorf("keep the persisted variables: %w", err)
	}
	if err := rb.place.Mark(o.Lease, old); err != nil {
		return err
	}
	if err := rb.place.Swap(); err != nil {
		return err
	}
	rb.cfg.OnReplaced()
	return rb.tokens.SetRole(o.Token, lease.RoleNone)
}

// awaitArchived gives an archive the time to take what the data hold, before they go.
func (rb *Rebuilder) awaitArchived(ctx context.Context, held gtid.Set) {
	if rb.cfg.AwaitArchived == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	rb.cfg.AwaitArchived(ctx, held)
}

// lastPosition is all that the data hold: nothing comes to them after it.
func (rb *Rebuilder) lastPosition(ctx context.Context) (gtid.Set, error) {
	if !rb.sup.IsUp() {
		return gtid.Set{}, errors.New("mysqld does not run")
	}
	limited, cancel := context.WithTimeout(ctx, nodeutil.QueryTimeout)
	defer cancel()
	position, err := rb.md.SealReplica(limited)
	return position.All(), err
}

// lastOnDisk is the same of a server that is down.
func (rb *Rebuilder) lastOnDisk() (gtid.Set, error) {
	if ok, err := rb.md.Initialized(); err == nil && !ok {
		return gtid.Set{}, nil // there are none
	}
	executed, err := rb.md.OfflinePosition()
	if err != nil {
		return gtid.Set{}, err
	}
	received, err := rb.md.OfflineReceived()
	return executed.Union(received), err
}

// makeWay puts the data that an earlier copy replaced out of the way of the ones
// that are replaced now: for good if they may hold what this server has not.
func (rb *Rebuilder) makeWay() error {
	old, there := rb.place.Replaced()
	if !there {
		return nil
	}
	if rb.mayGo(old) { // Swap removes them
		_, err := rb.md.DropLogs(rb.place.Old(), nil)
		return err
	}
	rb.log.Warn("data that a copy replaced may hold what nobody else has: kept", "position", old.Position, "known", old.Known)
	return rb.place.KeepOld()
}

// startCopy has mysqld started on the copy that is in place, and the old data put back
// where it does not start or lacks what the copy must hold.
func (rb *Rebuilder) startCopy(ctx context.Context, o raftfsm.Order, floor gtid.Set) error {
	rb.phase(phaseStart)
	err := rb.sup.EnsureUp(ctx)
	if err != nil {
		err = fmt.Errorf("mysqld does not start on the copy: %w", err)
	} else {
		err = rb.judge(ctx, floor)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		err = errors.Join(err, rb.putBack(o))
	}
	return err
}

// judge says what the running copy lacks.
func (rb *Rebuilder) judge(ctx context.Context, floor gtid.Set) error {
	limited, cancel := context.WithTimeout(ctx, judgeTimeout)
	defer cancel()
	position, err := rb.md.Position(limited)
	for err != nil && nodeutil.Sleep(limited, judgeAgain) { // it has only just started
		position, err = rb.md.Position(limited)
	}
	if err != nil {
		return fmt.Errorf("read the position of the copy: %w", err)
	}
	if lacks := floor.Minus(position.Executed); !lacks.IsEmpty() {
		return fmt.Errorf("the copy lacks %s, which its donor had when it began", lacks)
	}
	return nil
}

// putBack undoes a swap: the copy is no good.
func (rb *Rebuilder) putBack(o raftfsm.Order) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout+supervisor.KillTimeout)
	defer cancel()
	if err := rb.sup.Hold(ctx); err != nil {
		return err
	}
	defer rb.sup.Release()
	if err := rb.mayReplace(o.Token.Epoch); err != nil {
		return err
	}
	if err := rb.sup.KillFor(ctx, supervisor.KillReplaced, errors.New("it runs on a copy that is unusable")); err != nil {
		return err
	}
	rb.log.Warn("the copy is unusable: the old data are put back")
	if _, there := rb.place.Replaced(); there {
		if _, err := rb.md.DropLogs(rb.place.DataDir, nil); err != nil {
			rb.log.Warn("logs of the copy are left", "err", err)
		}
	}
	err := rb.place.Undo()
	rb.cfg.OnReplaced()
	if errors.Is(err, os.ErrNotExist) {
		return nil // there were none
	}
	return err
}

// empty removes the data before there is a copy: a person asked for that.
func (rb *Rebuilder) empty(ctx context.Context, o raftfsm.Order) error {
	if err := rb.mayCopyOver(ctx, o); err != nil {
		return err
	}
	if err := rb.place.MayEmpty(); err != nil { // before mysqld is stopped for it
		return err
	}
	if held, err := rb.lastPosition(ctx); err == nil {
		rb.awaitArchived(ctx, held)
	}
	if err := rb.sup.StopForReplace(ctx, stopTimeout); err != nil {
		return err
	}
	if err := mysqlctl.CarryPersisted(rb.place.DataDir); err != nil { // a full disk is the usual reason to be here
		rb.log.Warn("the persisted variables are lost with the data", "err", err)
	}
	rb.log.Warn("data removed to make room for a copy", "dir", rb.place.DataDir)
	if _, err := rb.md.DropLogs(rb.place.DataDir, nil); err != nil {
		return err
	}
	err := rb.place.Empty()
	rb.cfg.OnReplaced()
	return errors.Join(err, rb.tokens.SetRole(o.Token, lease.RoleNone))
}

// handOnLogs is called before a copy is put in place. Where it fails, because the disk of the
// logs is gone, say, the copy has its logs where my.cnf says now.
func (rb *Rebuilder) handOnLogs() {
	if err := rb.md.HandOn(rb.place.Beside(".new")); err != nil {
		rb.log.Warn("the copy has its logs where my.cnf says, and not where those of the data are", "err", err)
	}
}
