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
	"ha/internal/wait"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/xtra"
)

// stopTimeout limits the clean shutdown before a swap, after which mysqld is killed. The old data are
// kept either way.
const stopTimeout = 20 * time.Second

// archiveTimeout is how long a swap waits for the binary log archive, which follows the primary's checkpoint.
const archiveTimeout = 15 * time.Second

// verifyTimeout limits reading the position of a newly started copy. verifyRetry is the retry interval.
const (
	verifyTimeout = time.Minute
	verifyRetry   = time.Second
)

// Swap stops mysqld and replaces its data by the copy. It is a separate order, so that a copy whose lease
// has ended is never installed: a newer order has arrived by then. Whatever forbids a rebuild at its start
// also forbids the swap.
func (rb *Rebuilder) Swap(ctx context.Context, o raftfsm.Order) error {
	now, floor, unlogged := rb.Report(), rb.mustHold(), rb.hasUnloggedTables()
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
	case rb.place.Lease() == o.Lease: // an earlier attempt of this order has swapped it in
		rb.cfg.OnReplaced()
		err = rb.tokens.SetRole(o.Token, lease.RoleNone)
	default:
		err = rb.putInPlace(ctx, o, old)
	}
	if err != nil {
		if ctx.Err() != nil { // superseded, but this order may be sent again
			rb.phase(raftfsm.CopyReady)
		} else { // a full disk, for example: the order is not retried, and the lease ends with the copy
			rb.end(err)
		}
		return err
	}
	close(rb.swapped)
	return nil
}

// finishSwap completes a swap that an earlier attempt of the order began. Half-moved data cannot be
// inspected for what they hold or what must be kept.
func (rb *Rebuilder) finishSwap() error {
	if !rb.place.Interrupted() || rb.md.Alive() {
		return nil
	}
	_, err := rb.place.Recover()
	return err
}

// mayCopyOver refuses to replace the data of a server that is or may be writable.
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
	if err := rb.clearEarlierOldData(); err != nil {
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
		if held, err = rb.lastOnDisk(); err != nil { // data with an unknown position are kept
			rb.log.Warn("cannot read the position of the old data", "err", err)
		}
	}
	if err == nil {
		old.Position, old.Known = held.String(), true
	}
	rb.passLogLocations()
	if err := datadir.SavePersisted(rb.place.DataDir); err != nil {
		return fmt.Errorf("save the persisted variables: %w", err)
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

// awaitArchived gives the archive time to fetch these transactions before the data are replaced.
func (rb *Rebuilder) awaitArchived(ctx context.Context, held gtid.Set) {
	if rb.cfg.AwaitArchived == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	rb.cfg.AwaitArchived(ctx, held)
}

// lastPosition returns the final position of the data. The server receives nothing after it.
func (rb *Rebuilder) lastPosition(ctx context.Context) (gtid.Set, error) {
	if !rb.sup.IsUp() {
		return gtid.Set{}, errors.New("mysqld is not running")
	}
	limited, cancel := context.WithTimeout(ctx, nodeutil.QueryTimeout)
	defer cancel()
	position, err := rb.md.SealReplica(limited)
	return position.All(), err
}

// lastOnDisk is lastPosition for a server that is down.
func (rb *Rebuilder) lastOnDisk() (gtid.Set, error) {
	if ok, err := rb.md.Initialized(); err == nil && !ok {
		return gtid.Set{}, nil // there are no data
	}
	executed, err := rb.md.OfflinePosition()
	if err != nil {
		return gtid.Set{}, err
	}
	received, err := rb.md.OfflineReceived()
	return executed.Union(received), err
}

// clearEarlierOldData clears away the old data of an earlier rebuild. It keeps them permanently if they may hold
// something that this server lacks.
func (rb *Rebuilder) clearEarlierOldData() error {
	old, there := rb.place.Replaced()
	if !there {
		return nil
	}
	if rb.mayRemove(old) { // Swap removes them
		_, err := rb.md.DropLogs(rb.place.Old(), nil)
		return err
	}
	rb.log.Warn("keeping replaced data that may hold rows found nowhere else", "position", old.Position, "known", old.Known)
	return rb.place.KeepOld()
}

// startCopy starts mysqld on the installed copy. It restores the old data if mysqld does not start, or
// lacks part of floor.
func (rb *Rebuilder) startCopy(ctx context.Context, o raftfsm.Order, floor gtid.Set) error {
	rb.phase(phaseStart)
	err := rb.sup.EnsureUp(ctx)
	if err != nil {
		err = fmt.Errorf("mysqld does not start on the copy: %w", err)
	} else {
		err = rb.verifyCopy(ctx, floor)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		err = errors.Join(err, rb.rollBack(o))
	}
	return err
}

// verifyCopy returns an error if the running copy lacks part of floor.
func (rb *Rebuilder) verifyCopy(ctx context.Context, floor gtid.Set) error {
	limited, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	position, err := rb.md.Position(limited)
	for err != nil && wait.Sleep(limited, verifyRetry) { // it has only just started
		position, err = rb.md.Position(limited)
	}
	if err != nil {
		return fmt.Errorf("read the position of the copy: %w", err)
	}
	if lacks := floor.Minus(position.Executed); !lacks.IsEmpty() {
		return fmt.Errorf("the copy lacks %s, which the donor had when the copy began", lacks)
	}
	return nil
}

// rollBack undoes the swap of an unusable copy.
func (rb *Rebuilder) rollBack(o raftfsm.Order) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout+supervisor.KillTimeout)
	defer cancel()
	if err := rb.sup.Hold(ctx); err != nil {
		return err
	}
	defer rb.sup.Release()
	if err := rb.mayReplace(o.Token.Epoch); err != nil {
		return err
	}
	if err := rb.sup.KillFor(ctx, supervisor.KillReplaced, errors.New("mysqld is running on an unusable copy")); err != nil {
		return err
	}
	rb.log.Warn("the copy is unusable: restoring the old data")
	if _, there := rb.place.Replaced(); there {
		if _, err := rb.md.DropLogs(rb.place.DataDir, nil); err != nil {
			rb.log.Warn("cannot remove the logs of the copy", "err", err)
		}
	}
	err := rb.place.Undo()
	rb.cfg.OnReplaced()
	if errors.Is(err, os.ErrNotExist) {
		return nil // there were no old data
	}
	return err
}

// empty removes the data before the copy is made, at an operator's request.
func (rb *Rebuilder) empty(ctx context.Context, o raftfsm.Order) error {
	if err := rb.mayCopyOver(ctx, o); err != nil {
		return err
	}
	if err := rb.place.MayEmpty(); err != nil { // check before stopping mysqld
		return err
	}
	if held, err := rb.lastPosition(ctx); err == nil {
		rb.awaitArchived(ctx, held)
	}
	if err := rb.sup.StopForReplace(ctx, stopTimeout); err != nil {
		return err
	}
	if err := datadir.SavePersisted(rb.place.DataDir); err != nil { // a full disk is the usual reason to be here
		rb.log.Warn("cannot save the persisted variables: they are removed with the data", "err", err)
	}
	rb.log.Warn("data removed to free space for a copy", "dir", rb.place.DataDir)
	if _, err := rb.md.DropLogs(rb.place.DataDir, nil); err != nil {
		return err
	}
	err := rb.place.Empty()
	rb.cfg.OnReplaced()
	return errors.Join(err, rb.tokens.SetRole(o.Token, lease.RoleNone))
}

// passLogLocations gives the copy the current log locations before the swap. If that fails, for example
// because the log disk is gone, the copy uses the locations in my.cnf.
func (rb *Rebuilder) passLogLocations() {
	if err := rb.md.PassLogLocations(rb.place.WorkDir(".new")); err != nil {
		rb.log.Warn("cannot keep the current log locations: the copy uses those in my.cnf", "err", err)
	}
}
