// This file has the steps that run when the agent starts, and before each start of mysqld.

package node

import (
	"context"
	"errors"
	"fmt"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
	"ha/xtra"
)

// takeOverMysqld runs when the agent starts. It kills the SQL sessions and temporary servers of the previous
// agent process, and fences a server that may be writable without a valid lease.
func (n *Node) takeOverMysqld(ctx context.Context) {
	defer func() {
		if n.fence.IsOpen() {
			return
		}
		if n.cfg.Closed != nil {
			n.cfg.Closed(false) // removes a VIP that the previous agent left
		}
		n.fence.Leave()
	}()
	n.sup.Adopt(ctx)
	n.rebuild.KillLeftoverServers(ctx)
	stored := n.tokens.Now()
	role := stored.Role
	if !n.md.Process.Alive() {
		if role == lease.RolePrimary {
			n.obs.NoteUnattendedCommits()
		}
		return
	}
	epoch, left := n.lease.Remaining()
	st, err := n.fence.StatusWithin(ctx, nodeutil.QueryTimeout)
	unattended := role == lease.RolePrimary && left <= 0
	switch { // no poll would see asynchronous commits once the server is fenced
	case err == nil && !st.ReadOnly:
		n.obs.NoteAsync(&st)
	case err == nil && unattended: // someone may have restarted it, or made it read-only
		n.obs.NoteUnattendedCommits()
	case unattended:
		n.obs.AssumeAsync()
	}
	writablePrimary := err == nil && !st.ReadOnly && role == lease.RolePrimary
	if writablePrimary && n.cfg.OnlyMember != nil && n.cfg.OnlyMember() && !n.inMaintenance() {
		n.lease.Grant(stored.PrimaryEpoch, n.cfg.Clock.Boottime(), raftfsm.DefaultPolicy().Lease) // it is its own coordinator
		epoch, left = n.lease.Remaining()
	}
	switch {
	case err == nil && st.SuperReadOnly:
		// The server is read-only. A SET super_read_only that is still blocked would look the same, but no such
		// statement can exist, because the previous agent's sessions have been killed.
	case err != nil && role != lease.RolePrimary:
		// mysqld may be in crash recovery. Once it answers, the regular polls fence it if it is writable.
	case left > 0:
		n.fence.Arm()
		n.log.Info("mysqld stays the primary after the agent's restart, because its lease is still valid", "epoch", epoch, "left", left)
		n.fence.NotifyOpened(n.lease.Deadline())
		n.fence.Lead(epoch)
	case n.inMaintenance():
	case n.fence.LeaveWritable():
		n.fence.Arm()
		n.log.Warn("mysqld stays writable for now without a lease, because the agent keeps crashing", "epoch", epoch)
	default:
		n.log.Warn("mysqld may be writable without a valid lease: fencing", "epoch", epoch)
		n.fence.Arm()
		n.fence.Enforce(ctx, false)
	}
}

// tryStart prepares the data directory and starts mysqld. copying is true during a rebuild.
func (n *Node) tryStart(ctx context.Context, copying bool) error {
	if check := n.cfg.CheckInstalled; check != nil {
		if err := check(ctx); err != nil {
			return fmt.Errorf("%s: mysqld is not started: %w", coded.CodeOf(err), err)
		}
	}
	// First finish any interrupted swap of the data directory, because a half-moved directory
	// could be mistaken for the empty directory of a new server.
	if !copying || n.place.Interrupted() {
		swapped, err := n.place.Recover()
		if errors.Is(err, xtra.ErrDiskMissing) {
			return fmt.Errorf("%s: mysqld is not started: %w", coded.CodeNotMounted, err)
		}
		if err != nil {
			return fmt.Errorf("cannot recover the data directory, so mysqld is not started: %w", err)
		}
		if swapped {
			n.log.Info("completed an interrupted swap of the data directory")
			if err := n.tokens.SetRole(n.tokens.Now().Token, lease.RoleNone); err != nil {
				return err
			}
		}
	}
	ok, err := n.md.Initialized()
	if err != nil {
		return err
	}
	if !ok {
		if n.tokens.Now().Role == lease.RolePrimary {
			return errors.New("the data directory of this former primary is empty, so mysqld is not started")
		}
		if err := n.md.Initialize(ctx); err != nil {
			return supervisor.StartFailed(err)
		}
		n.log.Info("data directory initialised", "dir", n.cfg.MysqlDir)
	}
	n.rebuild.InspectData()
	uuid, err := n.md.Files.ServerUUIDOnDisk()
	if err != nil {
		return err
	}
	n.fetchRows(ctx, uuid == "")
	err = n.md.Start(ctx)
	if errors.Is(err, mysqlctl.ErrRunning) { // something else started it meanwhile
		_, err = n.md.Adopt(ctx)
	} else if err != nil {
		return supervisor.StartFailed(err)
	}
	if err == nil && uuid == "" {
		// The data were just copied from a donor. The donor's replication channel came without its relay
		// logs, so it can be neither started nor changed (error 1872) until it is reset.
		err = n.md.Replica.RemoveCopiedChannel(ctx)
	}
	return err
}

// onExit routes clients away from this node after the mysqld process has exited.
func (n *Node) onExit(expected bool) {
	n.fence.Disarm(n.fence.Armed())
	if !expected {
		n.log.Warn("mysqld exited")
	}
	n.fence.NotifyClosed(true)
	n.fence.DropReader()
	n.Trigger()
}

// inMaintenance reports whether the node is under maintenance. It returns false until a server that this agent made
// writable has been fenced, because maintenance may begin while a replaced primary is unreachable and still writable.
func (p *parts) inMaintenance() bool {
	return p.cfg.InMaintenance != nil && p.cfg.InMaintenance() && !p.fence.Served()
}

// onDead reports a crashed mysqld to the coordinator and routes clients away, without waiting for the process
// to free its memory. onExit runs later, when the process is gone.
func (n *Node) onDead() {
	if !n.md.Process.Alive() { // the process has already exited
		return
	}
	n.log.Debug("mysqld is dead, and its process is exiting")
	n.obs.SetCoreDumping(n.md.Process.CoreDumping())
	n.fence.NotifyClosed(true)
	n.fence.DropReader()
	n.Trigger()
	if n.cfg.HangUp != nil {
		n.cfg.HangUp()
	}
}
