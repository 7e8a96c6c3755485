package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"ha/agent/acks"
	"ha/agent/node"
	"ha/agent/witness"
	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// logDir is where a witness keeps the log, or an agent what it acknowledges, in its data directory.
const logDir = "log"

// openLog makes the log of a witness, if it is to keep one.
func (a *Agent) openLog(c *node.Config) error {
	if !a.cfg.Acknowledge {
		return nil
	}
	dir := filepath.Join(a.cfg.DataDir, logDir)
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return coded.Failed("%w", err)
	}
	l, err := witness.Open(witness.Config{Dir: dir, Host: a.cfg.MySQL.Host, Port: a.cfg.MySQL.Port, ServerID: a.serverID, Limit: a.cfg.LogLimit(),
		Marks: a.logMarks(), Node: string(a.id), Held: a.heldByAll, Password: a.replicaPassword, TLS: (&trust{a: a}).sourceTLS, Log: a.log})
	if err != nil {
		return coded.Failed("the log of the witness in %s: %w", dir, err)
	}
	a.witness.Store(l)
	c.Keeper = l
	return nil
}

// openAcks has the agent able to acknowledge in the place of its mysqld.
func (a *Agent) openAcks(c *node.Config, server *mysqlctl.Server) error {
	if server == nil {
		return nil
	}
	var slow acks.Slow
	dir := filepath.Join(a.cfg.DataDir, logDir)
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return coded.Failed("%w", err)
	}
	s, err := acks.New(acks.Config{Mysqld: c.Mysqld,
		Log: witness.Config{Dir: dir, Host: "127.0.0.1", ServerID: func() uint32 { return cmp.Or(a.usedID.Load(), a.serverID()) }, Limit: a.cfg.LogLimit(),
			Marks: a.logMarks(), Node: string(a.id), Password: a.replicaPassword, TLS: a.primaryTLS, Log: a.log},
		Wanted: func() bool {
			s := a.fsm.State()
			if s.Outside != nil && s.Outside.Receiver == a.id {
				return false // a server outside the cluster relies on its replica's mysqld, as it did before
			}
			by := s.Policy.AcksBy
			return by == raftfsm.AcksByAgent || by == raftfsm.AcksByAuto && slow.Look(time.Now(), server.SyncTime())
		},
		Dismissed: func() bool {
			s, n := a.fsm.State(), a.node.Load()
			return n != nil && s.Dismissed(a.id, (*n).Report().Token)
		},
		MostTakeover: func() time.Duration {
			s := a.fsm.State()
			if !s.ThrottleHelps(a.id) {
				return 0
			}
			return s.Policy.MostTakeover()
		},
		Account: func() (user, password string) {
			s := a.fsm.State()
			m, _ := s.Member(a.id)
			return m.ReplicationUser(), m.ReplicationPassword
		},
	})
	if err != nil {
		return coded.Failed("the log of what the agent acknowledges, in %s: %w", dir, err)
	}
	c.Mysqld = s
	c.Beside = append(c.Beside, s.Run)
	return nil
}

// logMarks are the directories that record how much of the log is durable. The one in data_dir
// survives a reboot, and the one in runtime_dir a data_dir that is restored from a copy.
func (a *Agent) logMarks() []string { return []string{a.cfg.DataDir, a.cfg.RuntimeDir} }

// primaryTLS says by what the own mysqld knows a source.
func (a *Agent) primaryTLS(ctx context.Context, host string, port int) (*tls.Config, error) {
	s := a.fsm.State()
	how, _, err := a.trust.Load().of(ctx, &s, host, port)
	if err != nil {
		return nil, err
	}
	return tlsOf(how, host)
}

// heldByAll is what all hosts with a mysqld have. Of one that has nothing yet nothing is known.
func (a *Agent) heldByAll() (all gtid.Set) {
	s := a.fsm.State()
	for i, m := range s.DataMembers() {
		if has := s.Checkpoint(m.ID); i == 0 {
			all = has
		} else {
			all = all.Intersect(has)
		}
	}
	return all
}

func (a *Agent) replicaPassword(user string) (string, bool) {
	s := a.fsm.State()
	for _, m := range s.DataMembers() {
		if m.ReplicationUser() == user {
			return m.ReplicationPassword, true
		}
	}
	return "", false
}

// sourceTLS says by what a source is known, as for a replica. While its agent does not answer that is
// what it said last.
func (t *trust) sourceTLS(ctx context.Context, host string, port int) (*tls.Config, error) {
	s := t.a.fsm.State()
	i := memberAt(&s, host, port)
	if i < 0 {
		return nil, fmt.Errorf("%s:%d is no member", host, port)
	}
	k, err := t.ask(ctx, s.Members[i])
	if err != nil {
		t.mu.Lock()
		last, known := t.others[s.Members[i].ID]
		t.mu.Unlock()
		if !known {
			return nil, err
		}
		k = last
	}
	how, _, err := k.judge(s.Policy.SourceTLS, s.Members[i].Name)
	if err != nil {
		return nil, err
	}
	return tlsOf(how, host)
}

// tlsOf verifies a server as MySQL does: its certificate may name another host, unless it is said
// to name this one.
func tlsOf(how mysqlctl.Trust, host string) (*tls.Config, error) {
	switch {
	case how.Plain:
		return nil, nil //nolint:nilnil // no TLS
	case how.CA == "":
		return &tls.Config{InsecureSkipVerify: true}, nil //nolint:gosec // as the policy wants it
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(how.CA)) {
		return nil, errors.New("the source's certificates cannot be read")
	}
	if how.Named {
		return &tls.Config{RootCAs: roots, ServerName: host}, nil //nolint:gosec // TLS 1.2 is the least by default
	}
	return &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(c tls.ConnectionState) error { //nolint:gosec // verified here
		between := x509.NewCertPool()
		for _, ca := range c.PeerCertificates[1:] {
			between.AddCert(ca)
		}
		_, err := c.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between})
		return err
	}}, nil
}

// keepsLog says whether this witness may tell the group that it keeps the log.
func (a *Agent) keepsLog() bool {
	s := a.fsm.State()
	return a.cfg.Acknowledge && s.At(raftfsm.LevelKeepsLog)
}
