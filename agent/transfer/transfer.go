// Package transfer sends data between nodes: backups, copies for rebuilds, and the rows of MEMORY tables. It has the
// routes, and refuses a request while this node is busy or unfit. Start at transfer.go. The copies are made in packages
// backup and backup/engine.
package transfer

import (
	"context"
	"net/http"
	"sync/atomic"

	"ha/agent/component"
	"ha/agent/localdb"
	"ha/agent/monitor/metrics"
	"ha/api"
	"ha/backup"
	"ha/backup/engine"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// New returns the component that sends and fetches copies of the MySQL data, or nil for a witness. s is the
// replicated state after the node has joined. logs is nil for a simulated server.
func New(env *component.Env, s raftfsm.State, logs *mysqlctl.Binlogs) *Service {
	if env.Config.Witness {
		return nil
	}
	svc := &Service{Env: env, logs: logs}
	svc.donor, svc.copier = svc.newDonor(s), svc.newCopier(s)
	return svc
}

// Service serves backups and copies of this server, and fetches copies for its own rebuilds.
type Service struct {
	*component.Env
	component.Defaults
	logs   *mysqlctl.Binlogs
	donor  *backup.Donor
	copier *engine.Donor
	// engines lists which copy tools, such as xtrabackup, this host can use. It is nil until the first check.
	engines atomic.Pointer[[]raftfsm.EngineReport]
	// externalData names the mysqld option, if any, that puts data files outside the data directory.
	externalData atomic.Pointer[string]
}

// Run detects the installed tools, and cleans up after interrupted backups.
func (svc *Service) Run(ctx context.Context) error {
	component.RunBounded(ctx, svc.donor.Tidy, func(context.Context) { svc.copier.Tidy() }, svc.detectEngines)
	return nil
}

// Routes serves backups and copies.
func (svc *Service) Routes(mux *http.ServeMux) {
	mux.Handle("POST "+api.PathBackup, svc.donor)
	backup.SnapshotRoutes(mux, svc.donor)
	mux.Handle("POST "+api.PathCopy, svc.copier)
}

// Measure adds the metrics of backups.
func (svc *Service) Measure(in *metrics.Input) { in.Backups = svc.donor.Stats() }

// Unavailable rejects a request for a backup or a copy, on a witness or while the agent is starting.
func Unavailable(w http.ResponseWriter, _ *http.Request) {
	api.WriteError(w, coded.Busy("this agent has no mysqld, or is starting").WithHint("choose another donor with --from"))
}

// newDonor returns the donor that serves backups of this node's mysqld.
func (svc *Service) newDonor(s raftfsm.State) *backup.Donor {
	return &backup.Donor{Server: svc.MysqldConfig(s.AgentPassword), Node: svc.Config.Name, Cluster: svc.Cluster.ClusterID, Version: svc.Version,
		StartTimeout: svc.Config.MySQL.StartTimeout, Self: svc.selfAsDonor, Role: svc.role, Errant: svc.errant, Confirm: svc.confirm,
		Busy: svc.backupRefusal, MustEncrypt: svc.mustEncrypt, Record: svc.clusterRecord, Log: svc.Log}
}

// mustEncrypt reports whether this host's settings, or the cluster's, name recipients.
func (svc *Service) mustEncrypt() bool {
	s := svc.Cluster.CachedState()
	return len(svc.Config.Backup.Recipients) > 0 || settings.Of(&s, settings.Backup).Values["recipients"] != ""
}

func (svc *Service) clusterRecord() backup.ClusterRecord {
	s := svc.Cluster.CachedState()
	return backup.RecordOf(&s)
}

func (svc *Service) errant(executed gtid.Set) gtid.Set {
	s := svc.Cluster.CachedState()
	return raftfsm.OwnTail(&s, svc.ID, executed)
}

// confirm fails if this server may have applied something else than its source by the end of a copy.
func (svc *Service) confirm(ctx context.Context, executed gtid.Set) error {
	if svc.logs == nil {
		return nil
	}
	_, err := svc.logs.Confirm(ctx, executed)
	return err
}

// selfAsDonor returns the address of this node's mysqld and the node's replication account.
func (svc *Service) selfAsDonor() mysqlctl.Source {
	s := svc.Cluster.CachedState()
	m, _ := s.Member(svc.ID)
	return mysqlctl.Source{Host: m.MySQLHost, Port: m.MySQLPort, User: m.ReplicationUser(), Password: m.ReplicationPassword}
}

// backupRefusal returns why a backup cannot start now, or "". A server serves one copy at a time.
func (svc *Service) backupRefusal() string {
	if why := localdb.AwaitReadable(svc.Env); why != "" {
		return why
	}
	return svc.Fitness(raftfsm.UseBackup).Text
}
