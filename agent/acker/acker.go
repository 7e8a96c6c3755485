// Package acker sets up the two ways in which an agent, instead of a mysqld, sends semi-sync
// acknowledgements: on a witness (package witness) and on a replica (package acks).
package acker

import (
	"cmp"
	"context"
	"crypto/tls"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"ha/agent/acks"
	"ha/agent/component"
	"ha/agent/node"
	"ha/agent/rpc"
	"ha/agent/witness"
	"ha/api"
	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// SourceTLS returns the TLS configuration for connecting to a source, or nil for no TLS.
type SourceTLS = func(ctx context.Context, host string, port int) (*tls.Config, error)

// acker supplies a witness.Log with values from the replicated state.
type acker struct{ *component.Env }

// witnessLog is the agent component that stores the primary's binary log on a witness. node.Node runs the log.
type witnessLog struct {
	component.Defaults
	log *witness.Log
}

func (w *witnessLog) ConfigureNode(c *node.Config) { c.WitnessLog = w.log }

func (w *witnessLog) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+api.PathCertificates, rpc.Get(func(context.Context) (mysqlctl.Certificates, error) {
		return w.log.Certificates(), nil
	}))
}

// logDir is the subdirectory of data_dir in which a witness or a replica's agent stores the binary log.
const logDir = "log"

// OpenWitness opens the log of a witness that acknowledges. It returns nil for any other node.
func OpenWitness(env *component.Env, sourceTLS SourceTLS) (component.Component, error) {
	svc := &acker{Env: env}
	if !svc.Config.Acknowledge {
		return nil, nil //nolint:nilnil // there is no log
	}
	dir := filepath.Join(svc.Config.DataDir, logDir)
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, coded.Failed("%w", err)
	}
	l, err := witness.Open(witness.Config{Dir: dir, Host: svc.Config.MySQL.Host, Port: svc.Config.MySQL.Port, ServerID: svc.ServerID, Limit: svc.Config.LogLimit(),
		Marks: svc.logMarks(), Node: string(svc.ID), Held: svc.heldByAll, Password: svc.replicaPassword, TLS: sourceTLS, Log: svc.Log})
	if err != nil {
		return nil, coded.Failed("open the witness log in %s: %w", dir, err)
	}
	return &witnessLog{log: l}, nil
}

// Attach wraps c.Mysqld so that the agent can acknowledge instead of mysqld. server is the unwrapped
// mysqld. usedID returns mysqld's server_id, or 0 if that is not known yet.
func Attach(env *component.Env, c *node.Config, server *mysqlctl.Server, usedID func() uint32, sourceTLS SourceTLS) error {
	svc := &acker{Env: env}
	var slow acks.Slow
	dir := filepath.Join(svc.Config.DataDir, logDir)
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return coded.Failed("%w", err)
	}
	s, err := acks.New(acks.Config{Mysqld: c.Mysqld,
		Log: witness.Config{Dir: dir, Host: "127.0.0.1", ServerID: func() uint32 { return cmp.Or(usedID(), svc.ServerID()) }, Limit: svc.Config.LogLimit(),
			Marks: svc.logMarks(), Node: string(svc.ID), Password: svc.replicaPassword, TLS: sourceTLS, Log: svc.Log},
		Wanted: func() bool {
			s := svc.Cluster.State()
			if s.External != nil && s.External.Receiver == svc.ID {
				return false // an external source expects acknowledgements from mysqld itself
			}
			by := s.Policy.AcksBy
			return by == raftfsm.AcksByAgent || by == raftfsm.AcksByAuto && slow.Observe(time.Now(), server.SyncTime())
		},
		Dismissed: func() bool {
			s, n := svc.Cluster.State(), svc.Node()
			return n != nil && s.Dismissed(svc.ID, n.Report().Token)
		},
		TakeoverLimit: func() time.Duration {
			s := svc.Cluster.State()
			if !s.ThrottleHelps(svc.ID) {
				return 0
			}
			return s.Policy.TakeoverLimit()
		},
		Account: func() (user, password string) {
			s := svc.Cluster.State()
			m, _ := s.Member(svc.ID)
			return m.ReplicationUser(), m.ReplicationPassword
		},
	})
	if err != nil {
		return coded.Failed("open the agent's acknowledgement log in %s: %w", dir, err)
	}
	c.Mysqld = s
	c.Background = append(c.Background, s.Run)
	return nil
}

// logMarks returns the directories in which the agent records how much of its binary log is synced. The record
// in data_dir survives a reboot, and the record in runtime_dir survives restoring data_dir from a backup.
func (svc *acker) logMarks() []string { return []string{svc.Config.DataDir, svc.Config.RuntimeDir} }

// heldByAll returns the transactions that every host with a mysqld is known to have.
func (svc *acker) heldByAll() (all gtid.Set) {
	s := svc.Cluster.State()
	for i, m := range s.DataMembers() {
		if has := s.Checkpoint(m.ID); i == 0 {
			all = has
		} else {
			all = all.Intersect(has)
		}
	}
	return all
}

func (svc *acker) replicaPassword(user string) (string, bool) {
	s := svc.Cluster.State()
	for _, m := range s.DataMembers() {
		if m.ReplicationUser() == user {
			return m.ReplicationPassword, true
		}
	}
	return "", false
}
