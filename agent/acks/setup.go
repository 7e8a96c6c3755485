// This file opens a witness's log, and connects an acknowledging agent to its replica.

package acks

import (
	"cmp"
	"context"
	"crypto/tls"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"ha/agent/acks/agentlog"
	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/agent/node"
	"ha/agent/node/mysqld"
	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// SourceTLS returns the TLS configuration for connecting to a source, or nil for no TLS.
type SourceTLS = func(ctx context.Context, host string, port int) (*tls.Config, error)

// witnessLog is the agent component that stores the primary's binary log on a witness. node.Node runs the log.
type witnessLog struct {
	component.Defaults
	log *agentlog.Log
}

func (w *witnessLog) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+api.PathCertificates, rpc.Get(func(context.Context) (mysqlctl.Certificates, error) {
		return w.log.Certificates(), nil
	}))
}

// logDir is the subdirectory of data_dir in which a witness or a replica's agent stores the binary log.
const logDir = "log"

// OpenWitness opens a witness's copy of the binary log. It returns nil unless the node is a witness that acknowledges.
func OpenWitness(env *component.Env, sourceTLS SourceTLS) (component.Component, node.WitnessLog, error) {
	if !env.Config.Acknowledge {
		return nil, nil, nil
	}
	cfg, err := logConfig(env, sourceTLS)
	if err != nil {
		return nil, nil, err
	}
	cfg.Host = env.Config.MySQL.Host
	cfg.Port = env.Config.MySQL.Port
	cfg.ServerID = env.ServerID
	cfg.Held = func() gtid.Set { return heldByAll(env.Cluster.CachedState()) }
	l, err := agentlog.Open(cfg)
	if err != nil {
		return nil, nil, coded.Failed("open the witness log in %s: %w", cfg.Dir, err)
	}
	return &witnessLog{log: l}, l, nil
}

// acknowledger is the agent component that acknowledges for a replica's mysqld.
type acknowledger struct {
	component.Defaults
	server *Server
}

func (a *acknowledger) RunWithMysqld(ctx context.Context) error { return a.server.Run(ctx) }

// Attach returns the component that acknowledges instead of mysqld, and md wrapped for that purpose. usedID
// returns mysqld's server_id, or 0 if that is not known yet.
func Attach(env *component.Env, md *mysqld.Server, usedID func() uint32, sourceTLS SourceTLS) (component.Component, *mysqld.Server, error) {
	cfg, err := logConfig(env, sourceTLS)
	if err != nil {
		return nil, nil, err
	}
	cfg.Host, cfg.ServerID = "127.0.0.1", func() uint32 { return cmp.Or(usedID(), env.ServerID()) }
	var slow Slow
	s, err := New(Config{Mysqld: md, Log: cfg, KeepsCrashing: env.KeepsCrashing,
		Wanted: func() bool {
			s := env.Cluster.CachedState()
			if s.External != nil && s.External.Receiver == env.ID {
				return false // an external source expects acknowledgements from mysqld itself
			}
			by := s.Policy.AcksBy
			return by == raftfsm.AcksByAgent || by == raftfsm.AcksByAuto && slow.Observe(time.Now(), md.Monitor.SyncTime())
		},
		Dismissed: func() bool {
			s, n := env.Cluster.CachedState(), env.Node()
			return n != nil && s.Dismissed(env.ID, n.Report().Token)
		},
		Throttle: func() raftfsm.Throttle {
			s := env.Cluster.CachedState()
			return s.Throttling(env.ID)
		},
		PrimaryChanges: func() bool { return env.Cluster.CachedState().Phase != raftfsm.PhaseSettled },
		Account: func() (user, password string) {
			s := env.Cluster.CachedState()
			m, _ := s.Member(env.ID)
			return m.ReplicationUser(), m.ReplicationPassword
		},
	})
	if err != nil {
		return nil, nil, coded.Failed("open the agent's acknowledgement log in %s: %w", cfg.Dir, err)
	}
	return &acknowledger{server: s}, s.Mysqld(), nil
}

// logConfig creates the log's directory, and returns the settings that a witness and a replica have in common.
func logConfig(env *component.Env, sourceTLS SourceTLS) (agentlog.Config, error) {
	dir := filepath.Join(env.Config.DataDir, logDir)
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return agentlog.Config{}, coded.Failed("%w", err)
	}
	return agentlog.Config{Dir: dir, Limit: env.Config.LogLimit(), Node: string(env.ID), TLS: sourceTLS, Names: env.Names, Log: env.Log,
		Network: env.Network,
		// The log's synced position is kept twice: data_dir survives a reboot, and runtime_dir a restore of data_dir.
		Marks:    []string{env.Config.DataDir, env.Config.RuntimeDir},
		Password: func(user string) (string, bool) { return replicaPassword(env.Cluster.CachedState(), user) }}, nil
}

// heldByAll returns the transactions that every host with a mysqld is known to have.
func heldByAll(s raftfsm.State) (all gtid.Set) {
	for i, m := range s.DataMembers() {
		if has := s.Checkpoint(m.ID); i == 0 {
			all = has
		} else {
			all = all.Intersect(has)
		}
	}
	return all
}

func replicaPassword(s raftfsm.State, user string) (string, bool) {
	for _, m := range s.DataMembers() {
		if m.ReplicationUser() == user {
			return m.ReplicationPassword, true
		}
	}
	return "", false
}
