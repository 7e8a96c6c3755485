package uninstall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ha/api"
	"ha/api/local"
	"ha/api/locate"
	"ha/commands/takeover"
	"ha/config/host"
	"ha/health/doctor"
	"ha/internal/coded"
	"ha/internal/systemctl"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
)

const (
	pollInterval = 200 * time.Millisecond
	// settleTimeout limits the waits that do not depend on the size of the data.
	settleTimeout = time.Minute
)

type step struct {
	text string
	do   func(context.Context) error
}

func (u *Uninstall) steps() []step {
	leave := step{u.cfg.Name + " is removed from the cluster", u.leave}
	units := step{"the agent is disabled and " + u.Unit + " enabled, with mysqld's options in " + u.File, u.switchUnits}
	files := step{"ha's state files are deleted, and its configuration is renamed to " + u.path + retiredSuffix, u.removeFiles}
	switch {
	case u.cfg.Witness:
		return []step{leave, {"the agent is disabled", takeover.DisableAgent}, files}
	case u.isPrimary():
		return []step{units, {"mysqld restarts as the primary: writes fail until it is back", u.restart},
			{"ha's tables and accounts are dropped, also on the replicas", u.dropAccounts}, files}
	}
	return []step{leave, units, {"mysqld restarts, read-only and with no scheduled events running", u.restart},
		{"it replicates from " + u.primaryAddress() + " with the new account " + u.Source.User, u.follow}, files}
}

// retry calls try until it succeeds or settleTimeout is over.
func retry(ctx context.Context, try func(context.Context) error) error {
	for end := time.Now().Add(settleTimeout); ; {
		limited, cancel := context.WithTimeout(ctx, 2*local.AskTimeout)
		err := try(limited)
		cancel()
		if err == nil || time.Now().After(end) || !wait.Sleep(ctx, pollInterval) {
			return err
		}
	}
}

// leave removes the node, and waits until the other agents no longer count on its vote.
func (u *Uninstall) leave(ctx context.Context) error {
	cluster, err := locate.Find(locate.Options{Config: u.path})
	if err != nil {
		return err
	}
	cluster.Addrs = nil
	for _, m := range u.Others {
		cluster.Addrs = append(cluster.Addrs, m.Address)
	}
	client, err := cluster.Client()
	if err != nil {
		return err
	}
	return retry(ctx, func(ctx context.Context) error {
		var other api.Self
		if _, err := client.Get(ctx, api.PathSelf, &other); err != nil {
			if u.resumes && u.isReleased(ctx) { // the other hosts have been uninstalled meanwhile
				return nil
			}
			return err
		}
		var err error
		_, member := other.State.Member(u.Node)
		if member {
			err = client.Post(ctx, api.PathRemove, api.Ask{Node: string(u.Node)}, &api.Begun{})
		} else if other.Leader != "" && !slices.ContainsFunc(other.Raft, func(r api.RaftServer) bool { return r.ID == u.Node }) {
			return nil
		}
		return cmp.Or[error](err,
			coded.Timeout("the cluster still depends on %s", u.cfg.Name).WithHint("follow the advice of `ha status`, and run `ha uninstall` again"))
	})
}

// isReleased reports whether this host's agent knows that the cluster has let the node go.
func (u *Uninstall) isReleased(ctx context.Context) bool {
	self, err := u.self(ctx)
	m, member := self.State.Member(u.Node)
	return err == nil && self.State.Cluster != "" && (!member || m.Leaving && !self.State.IsAcker(u.Node))
}

// switchUnits enables the server's unit before it disables the agent, so that one of them starts mysqld after a power loss.
func (u *Uninstall) switchUnits(ctx context.Context) error {
	if err := u.writeOptions(); err != nil {
		return err
	}
	if err := systemctl.Run(ctx, "enable", u.Unit); err != nil {
		return err
	}
	if err := systemctl.Run(ctx, "stop", agentUnit); err != nil { // it would persist super_read_only again
		return err
	}
	if err := datadir.ResetReadOnly(u.cfg.MySQL.DataDir); err != nil {
		return err
	}
	return takeover.DisableAgent(ctx)
}

func (u *Uninstall) restart(ctx context.Context) error {
	if pid, unit, _ := doctor.NewHost(&u.cfg, "").ExistingMysqld(); pid != 0 && unit != u.Unit {
		if err := takeover.StopProcess(ctx, pid); err != nil {
			return err
		}
	}
	return u.startServer(ctx)
}

// withServer calls do with a session of the agent's account. It does nothing if an earlier run could log in and the
// account has been dropped since, which is the last change on the primary, and reaches a replica only through a working channel.
func (u *Uninstall) withServer(ctx context.Context, do func(*mysqlctl.Server) error) error {
	if err := u.startServer(ctx); err != nil { // after a reboot, this waits for the crash recovery
		return err
	}
	run := host.MysqldConfig(&u.cfg, 0, u.AgentPassword)
	run.Socket = u.Socket
	var s *mysqlctl.Server
	err := retry(ctx, func(ctx context.Context) (err error) {
		if s, err = mysqlctl.Inspect(ctx, run); err != nil && !u.accountDropped(err) {
			return fmt.Errorf("log in to mysqld: %w", err)
		}
		return nil
	})
	if s == nil {
		return err
	}
	defer s.Connections.Close()
	u.LoggedIn = true
	if err := u.save(); err != nil {
		return err
	}
	return do(s)
}

func (u *Uninstall) accountDropped(login error) bool {
	return u.resumes && u.LoggedIn && conn.AccountRefused(login)
}

func (u *Uninstall) dropAccounts(ctx context.Context) error {
	return u.withServer(ctx, func(s *mysqlctl.Server) error { return s.Accounts.DropOwn(ctx) })
}

func (u *Uninstall) follow(ctx context.Context) error {
	return u.withServer(ctx, func(s *mysqlctl.Server) error {
		if err := s.Replica.FollowStandalone(ctx, *u.Source); err != nil {
			return err
		}
		return retry(ctx, func(ctx context.Context) error {
			st, err := s.Monitor.Status(ctx)
			switch r := cmp.Or(st.Replica, &flavor.ReplicaStatus{}); {
			case err != nil:
				return err
			case !st.ReadOnly:
				return errors.New("the replica is writable: another option overrides read-only in " + u.File)
			case r.IOState != "Yes" || r.SQLState != "Yes":
				return errors.New("replication does not run: " + cmp.Or(r.IOError.Text, r.SQLError.Text, "see SHOW REPLICA STATUS"))
			}
			return nil
		})
	})
}
