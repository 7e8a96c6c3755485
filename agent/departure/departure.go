// Package departure prepares a mysqld to run without its agent. departure.go answers `ha uninstall`, whose steps are in
// commands/uninstall. events.go keeps a replica from running scheduled events, whoever starts it.
package departure

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const requestTimeout = 30 * time.Second

// New returns the component.
func New(env *component.Env) component.Component { return &service{Env: env} }

type service struct {
	*component.Env
	component.Defaults
}

func (svc *service) LocalRoutes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathDeparture, rpc.Post(svc.prepare))
}

func (svc *service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathDepartureAccount, rpc.Post(svc.createAccount))
}

// account returns the user as which a node replicates after it has left.
func account(node raftfsm.NodeID) string { return "repl_" + string(node) }

func (svc *service) server() (*mysqlctl.Server, error) {
	if !svc.MysqldRuns() || svc.Node().Admin == nil {
		return nil, coded.Refused(coded.CodeMysqldDown, "mysqld is not running on %s", svc.Config.Name).
			WithHint("follow the advice of `ha status`, and try again")
	}
	return svc.Node().Admin, nil
}

func (svc *service) prepare(ctx context.Context, ask api.AskDeparture) (d api.Departure, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	server, err := svc.server()
	if err != nil {
		return d, err
	}
	s, err := svc.CurrentState(ctx)
	if err != nil {
		return d, err
	}
	self, _ := s.Member(svc.ID)
	if err := svc.checkNextStart(ctx, self.Address); err != nil {
		return d, err
	}
	isPrimary, variables := s.Primary == svc.ID, svc.Config.MySQL.ReplicaVariables
	if isPrimary {
		variables = svc.Config.MySQL.PrimaryVariables
		d.Redirect = server.Replica.RedirectStatements(self.MySQLHost, self.MySQLPort)
		d.IdleAccounts, err = svc.idleAccounts(ctx, server, &s)
		if err == nil && len(s.Members) == 1 {
			err = checkReplicasLeft(ctx, server)
		}
	} else {
		d.Source, err = svc.prepareReplica(ctx, server, &s, ask.DryRun)
	}
	if err != nil {
		return d, err
	}
	d.AgentPassword = s.AgentPassword
	d.Options, err = server.Options.Standalone(ctx, isPrimary)
	for _, v := range variables.List() {
		d.Options = append(d.Options, fmt.Sprintf("--loose-%s=%v", v.Name, v.Value))
	}
	return d, err
}

// checkNextStart refuses options that are invalid, or that mysqld has never started with.
func (svc *service) checkNextStart(ctx context.Context, ownAddress string) error {
	next, err := rpc.CallWithin[api.NextStart](ctx, requestTimeout, svc.HTTP, ownAddress, api.PathNextStart, nil)
	if err != nil {
		return coded.Refused(coded.CodeNotReady, "mysqld might not start again: %w", err).WithHint("correct my.cnf or mysql.options, and try again")
	}
	if len(next.Changes) > 0 {
		return coded.Refused(coded.CodeRestartPending, "a restart is pending: %s", next.Changes.String()).
			WithHint("run `ha mysqld restart --pending`, and try again")
	}
	return nil
}

// idleAccounts returns the accounts of former members that are not connected to this server.
func (svc *service) idleAccounts(ctx context.Context, server *mysqlctl.Server, s *raftfsm.State) ([]string, error) {
	users, err := server.Accounts.WithoutSession(ctx, account(""))
	return slices.DeleteFunc(users, func(user string) bool {
		id := raftfsm.NodeID(strings.TrimPrefix(user, account("")))
		_, member := s.Member(id)
		return member || len(id) != len(svc.ID) // the operator's accounts may have the same prefix
	}), err
}

// checkReplicasLeft refuses while a server replicates with one of the accounts that are about to be dropped.
func checkReplicasLeft(ctx context.Context, server *mysqlctl.Server) error {
	hosts, err := server.Accounts.ConnectedMembers(ctx)
	if len(hosts) == 0 {
		return err
	}
	return coded.Refused(coded.CodeNotReady, "servers still replicate with ha's accounts: %s", strings.Join(hosts, ", ")).
		WithHint("finish `ha uninstall` on those hosts, or stop their replication")
}

func (svc *service) prepareReplica(ctx context.Context, server *mysqlctl.Server, s *raftfsm.State, dryRun bool) (*mysqlctl.Source, error) {
	self, _ := s.Member(svc.ID)
	primary, _ := s.Member(s.Primary)
	src, err := server.Replica.Origin(ctx)
	if err != nil {
		return nil, err
	}
	src.User, src.Password = account(svc.ID), self.ReplicationPassword
	if dryRun {
		return &src, nil
	}
	enabled, err := server.Events.DisableOnReplica(ctx)
	if err != nil {
		return nil, err
	}
	if len(enabled) > 0 {
		return nil, coded.Refused(coded.CodeNotReady, "this replica would run scheduled events: %s", coded.List(enabled)).
			WithHint("try again when it has caught up; if the primary lacks these events: ha rebuild --node %s", self.Name)
	}
	if _, err := rpc.Call[struct{}](ctx, svc.HTTP, primary.Address, api.PathDepartureAccount, svc.ID); err != nil {
		return nil, coded.Failed("create a replication account on %s: %w", primary.Name, err).
			WithHint("check that it accepts writes and runs this release of ha, and try again")
	}
	return &src, nil
}

func (svc *service) createAccount(ctx context.Context, node raftfsm.NodeID) (done struct{}, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s, err := svc.CurrentState(ctx)
	if err != nil {
		return done, err
	}
	m, member := s.Member(node)
	if !member || s.Primary != svc.ID {
		return done, coded.Busy("%s is not the primary of node %s", svc.Config.Name, node)
	}
	server, err := svc.server()
	if err != nil {
		return done, err
	}
	return done, server.Accounts.EnsureReplicationAccount(ctx, account(node), m.ReplicationPassword)
}
