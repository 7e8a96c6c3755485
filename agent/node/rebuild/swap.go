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
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/xtra"
)

// stopTimeout is how long mysqld may take to shut down before its data directory is replaced. It is then killed.
const stopTimeout = 20 * time.Second

// archiveTimeout is how long a rebuild waits for the old data's last transactions to reach the binary log archive.
const archiveTimeout = 15 * time.Second

// verifyTimeout limits reading the GTID set after mysqld starts on the copied data. verifyRetry is the retry interval.
const (
	verifyTimeout = time.Minute
	verifyRetry   = time.Second
)

// Swap stops mysqld and replaces its data directory with the copied data. The swap is a separate order, so that
// a rebuild that the coordinator has cancelled never replaces any data. Like Begin, Swap refuses to run on a
// primary or on a writable server.
func (rb *Rebuilder) Swap(ctx context.Context, o raftfsm.Order) error {
	now := rb.Report()
	switch {
	case now == nil || now.Index != o.Lease:
		return coded.Refused(coded.CodeBusy, "rebuild %d has not started on this node yet", o.Lease)
	case now.Done || now.Phase == phaseStart:
		return nil
	case now.Err != "" || now.Phase != raftfsm.CopyReady:
		return coded.Refused(coded.CodeBusy, "the donor's data are not completely copied yet: the rebuild is in phase %s", now.Phase)
	}
	if err := rb.holdForCopy(ctx); err != nil {
		return err
	}
	defer rb.sup.Release()
	rb.mu.Lock()
	old := xtra.Replaced{Keep: o.KeepOld, Floor: rb.floor.String(), Unlogged: rb.unlogged}
	cancel := rb.cancel
	rb.mu.Unlock()
	if err := rb.mayCopyOver(ctx, o); err != nil {
		return err
	}
	rb.phase(phaseSwap)
	err := rb.finishSwap()
	switch {
	case err != nil:
	case rb.place.Lease() == o.Lease: // an earlier attempt of this order has already replaced the data directory
		rb.cfg.OnReplaced()
		err = rb.tokens.SetRole(o.Token, lease.RoleNone)
	default:
		err = rb.putInPlace(ctx, o, old)
	}
	if err != nil {
		if ctx.Err() != nil { // the order was interrupted, and the coordinator may send it again
			rb.phase(raftfsm.CopyReady)
		} else { // any other error, such as a full disk, fails the whole rebuild
			cancel(err)
		}
		return err
	}
	close(rb.swapped)
	return nil
}

// finishSwap completes a swap of the data directory that was interrupted. This must come first, because
// the GTID set of a half-moved directory cannot be read.
func (rb *Rebuilder) finishSwap() error {
	if !rb.place.Interrupted() || rb.md.Process.Alive() {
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
			return coded.Refused(coded.CodeFailed, "cannot rebuild a writable server")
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
		old.Position = held.String()
		old.Known = true
	}
	rb.passLogLocations()
	if err := rb.passDoubt(); err != nil {
		return err
	}
	if err := rb.markOldData(old.Keep); err != nil {
		return err
	}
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

// awaitArchived waits until the binary log archive has the given transactions, or until archiveTimeout passes.
func (rb *Rebuilder) awaitArchived(ctx context.Context, held gtid.Set) {
	if rb.cfg.AwaitArchived == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	rb.cfg.AwaitArchived(ctx, held)
}

// lastPosition stops the replication I/O thread and returns the GTIDs that the server has executed or received.
func (rb *Rebuilder) lastPosition(ctx context.Context) (gtid.Set, error) {
	if !rb.sup.IsUp() {
		return gtid.Set{}, errors.New("mysqld is not running")
	}
	limited, cancel := context.WithTimeout(ctx, nodeutil.QueryTimeout)
	defer cancel()
	position, err := rb.md.Replica.SealReplica(limited)
	return position.All(), err
}

// lastOnDisk reads a stopped server's executed and received GTIDs from its log files.
func (rb *Rebuilder) lastOnDisk() (gtid.Set, error) {
	if ok, err := rb.md.Initialized(); err == nil && !ok {
		return gtid.Set{}, nil // there are no data
	}
	executed, err := rb.md.Files.OfflinePosition()
	if err != nil {
		return gtid.Set{}, err
	}
	received, err := rb.md.Files.OfflineReceived()
	return executed.Union(received), err
}

// clearEarlierOldData deals with the data that a previous rebuild replaced. They are deleted, or kept permanently
// if they may hold rows that this server lacks.
func (rb *Rebuilder) clearEarlierOldData() error {
	old, there := rb.place.Replaced()
	if !there {
		return nil
	}
	if rb.mayRemove(old) { // rb.place.Swap deletes the old data, so only their logs are removed here
		_, err := rb.md.Files.DropLogs(rb.place.Old(), nil)
		return err
	}
	rb.log.Warn("keeping the data that the previous rebuild replaced, because they may hold rows that exist nowhere else",
		"position", old.Position, "known", old.Known)
	return rb.place.KeepOld()
}

// startCopy starts mysqld on the copied data. It restores the old data if mysqld does not start, or if
// the copied data lack any transaction in floor.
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
		return errors.Join(err, rb.rollBack(o))
	}
	rb.forgetDoubt()
	return nil
}

// verifyCopy returns an error if mysqld, now running on the copied data, lacks any transaction in floor.
func (rb *Rebuilder) verifyCopy(ctx context.Context, floor gtid.Set) error {
	limited, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	position, err := rb.md.Replica.Position(limited)
	for err != nil && wait.Sleep(limited, verifyRetry) { // mysqld has only just started, so retry
		position, err = rb.md.Replica.Position(limited)
	}
	if err != nil {
		return fmt.Errorf("read the GTID set of the copied data: %w", err)
	}
	if lacks := floor.Beyond(position.Executed); !lacks.IsEmpty() {
		return fmt.Errorf("the copy lacks transactions %s, which the donor had when the rebuild began", lacks)
	}
	return nil
}

// rollBack kills mysqld and restores the old data directory, because the copied data are unusable.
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
	if err := rb.sup.KillFor(ctx, supervisor.KillReplaced, errors.New("mysqld is running on an unusable copy of the donor's data")); err != nil {
		return err
	}
	rb.log.Warn("the data copied from the donor are unusable: restoring the old data")
	if _, there := rb.place.Replaced(); there {
		if _, err := rb.md.Files.DropLogs(rb.place.DataDir, nil); err != nil {
			rb.log.Warn("cannot remove the log files that belong to the unusable copied data", "err", err)
		}
	}
	err := rb.place.Undo()
	rb.cfg.OnReplaced()
	if errors.Is(err, os.ErrNotExist) {
		return nil // there were no old data
	}
	return err
}

// empty deletes the node's data before the donor's data are copied, for an in-place rebuild that an operator requested.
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
	if err := datadir.SavePersisted(rb.place.DataDir); err != nil { // only warn: an in-place rebuild often runs on a full disk
		rb.log.Warn("cannot save the SET PERSIST variables: they will be lost when the rebuild deletes the data directory", "err", err)
	}
	rb.keepDoubt()
	rb.log.Warn("removing this node's data to free space for an in-place rebuild", "dir", rb.place.DataDir)
	if _, err := rb.md.Files.DropLogs(rb.place.DataDir, nil); err != nil {
		return err
	}
	err := rb.place.Empty()
	rb.cfg.OnReplaced()
	return errors.Join(err, rb.tokens.SetRole(o.Token, lease.RoleNone))
}

// passLogLocations makes the copied data use the same log directories as the data that they replace. If that
// fails, for example because the log disk is gone, the rebuilt server uses the locations in my.cnf.
func (rb *Rebuilder) passLogLocations() {
	if err := rb.md.Files.PassLogLocations(rb.place.WorkDir(".new")); err != nil {
		rb.log.Warn("cannot keep the current log locations: the rebuilt server uses the locations in my.cnf", "err", err)
	}
}
