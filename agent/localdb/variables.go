package localdb

import (
	"context"
	"time"

	"ha/agent/component"
	"ha/agent/localdb/sysvar"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// NewVariables returns the component that sets mysqld's variables for the primary or replica role, or nil if none are configured.
func NewVariables(env *component.Env, admin *mysqlctl.Server) component.Component {
	if m := &env.Config.MySQL; admin == nil || len(m.PrimaryVariables)+len(m.ReplicaVariables) == 0 {
		return nil
	}
	return newVariables(env, sysvar.Of(admin))
}

type variables struct {
	component.Defaults
	reconciler *sysvar.Reconciler
}

func newVariables(env *component.Env, server sysvar.Server) *variables {
	m := &env.Config.MySQL
	return &variables{reconciler: sysvar.New(maintenanceServer{server, env.InMaintenance}, m.PrimaryVariables.List(), m.ReplicaVariables.List(), env.Log)}
}

func (v *variables) Problems() []raftfsm.Problem    { return v.reconciler.Problems() }
func (v *variables) Promoted(uint64, time.Duration) { v.reconciler.Primary() }
func (v *variables) Demoted(bool)                   { v.reconciler.Replica() }

func (v *variables) RunWithMysqld(ctx context.Context) error { return v.reconciler.Run(ctx) }

// maintenanceServer pretends that mysqld is not running during maintenance. As a result no variable is set
// during maintenance, and all are set again afterwards.
type maintenanceServer struct {
	sysvar.Server
	inMaintenance func() bool
}

func (s maintenanceServer) PID() int {
	if s.inMaintenance() {
		return 0
	}
	return s.Server.PID()
}
