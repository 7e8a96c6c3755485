// Package certs makes replicas and clones verify their source's TLS certificate. Agents exchange the certificates of
// their mysqlds for that, and pass them on to routers. Start at certs.go. address.go chooses the address at which a
// replica connects, on which the verification depends.
//
// The statements that configure a channel are in mysqlctl. TLS between agents is in internal/wire.
package certs

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/agent/node/mysqld"
	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// Service collects the TLS certificates of every mysqld in the cluster, each of which has its own CA. The agents
// exchange the certificates in advance, so that replicas can verify a new primary without delaying a failover.
type Service struct {
	*component.Env
	admin *mysqlctl.Server // nil for a witness or a simulated server

	mu       sync.Mutex
	own      *mysqlctl.Certificates
	ownPID   int       // process ID of the mysqld whose certificates are in own
	ownTrust peerCerts // own, as others verify it
	others   map[raftfsm.NodeID]peerCerts
	problem  []raftfsm.Problem
	// unreachable has a problem for each possible primary to which this host cannot connect.
	unreachable []raftfsm.Problem
}

// New returns the certificate service. admin is the local server, and may be nil.
func New(env *component.Env, admin *mysqlctl.Server) *Service {
	return &Service{Env: env, admin: admin, others: map[raftfsm.NodeID]peerCerts{}}
}

// md returns the node's mysqld, or nil for a witness.
func (t *Service) md() *mysqld.Server {
	if n := t.Node(); n != nil {
		return n.Mysqld
	}
	return nil
}

// Run keeps the certificates of all servers up to date.
func (t *Service) Run(ctx context.Context) error {
	switch {
	case t.admin != nil:
		component.RunBounded(ctx, t.refreshLocal, t.refreshPeers, t.visitAckers)
	case t.md() != nil:
		component.RunBounded(ctx, t.refreshLocal, t.refreshPeers)
	case t.Config.Acknowledge:
		t.visitAckers(ctx)
	}
	return nil
}

// Routes serves the certificates of this node's mysqld to other agents.
func (t *Service) Routes(mux *http.ServeMux) {
	if t.md() != nil {
		mux.HandleFunc("GET "+api.PathCertificates, rpc.Get(t.certificates))
	}
}

// Unavailable returns a handler that answers requests for certificates with an error, for a node without a mysqld.
func Unavailable(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		api.WriteError(w, coded.Failed("%s has no mysqld, or has not started it yet", name))
	}
}

// levelTrust is the lowest feature level at which replicas verify their source's certificate. Agents of older releases
// do not update the TLS options when they switch a replica to a new source, so verification would then fail.
const levelTrust = 2

const (
	peerInterval  = 10 * time.Second       // interval between requests for the other agents' certificates
	localMaxAge   = 20 * time.Second       // age at which the local certificates are reread, in case they were replaced
	localInterval = time.Second            // interval between checks whether mysqld has restarted
	fetchTimeout  = 500 * time.Millisecond // short, because the other agent answers from memory
	queryTimeout  = 5 * time.Second
)

// peerCerts holds the certificates of a member's mysqld, as its agent reports them.
type peerCerts struct {
	mysqlctl.Trust
	presented mysqlctl.Certificates
	off       bool   // the server has no TLS
	why       string // why the server cannot be verified, or ""
}

// certificates returns the local mysqld's certificates to another agent.
func (t *Service) certificates(ctx context.Context) (mysqlctl.Certificates, error) {
	own := t.local()
	if own == nil || t.restarted() { // a rebuilt mysqld restarts with new certificates
		ctx, cancel := context.WithTimeout(ctx, fetchTimeout*4/5)
		defer cancel()
		t.readLocal(ctx)
		own = t.local()
	}
	if own == nil {
		return mysqlctl.Certificates{}, coded.Failed("the certificates of %s are not known yet", t.Config.Name)
	}
	return *own, nil
}

func (t *Service) local() *mysqlctl.Certificates {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.own
}

// restarted reports whether mysqld has restarted since its certificates were read.
func (t *Service) restarted() bool {
	pid, alive := t.md().Process.PID(), t.md().Process.Alive()
	t.mu.Lock()
	defer t.mu.Unlock()
	return alive && pid != t.ownPID
}

// readLocal reads the local server's certificates.
func (t *Service) readLocal(ctx context.Context) (ok bool) {
	pid := t.md().Process.PID()
	var c mysqlctl.Certificates
	if t.admin != nil {
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		var err error
		if c, err = t.admin.Replica.Certificates(ctx); err != nil {
			t.Log.Debug("cannot read mysqld's certificates", "err", err)
			if c.Chain == "" {
				return false
			}
		}
	}
	s := t.Cluster.CachedState()
	self, _ := s.Member(t.ID)
	trust := certsOf(self, c)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.own = &c
	t.ownPID = pid
	t.ownTrust = trust
	return true
}

// refreshLocal rereads the local server's certificates after each start, and periodically.
func (t *Service) refreshLocal(ctx context.Context) {
	var at time.Time
	for wait.Idle(ctx, localInterval) == nil {
		if t.md().Process.Alive() && (t.restarted() || time.Since(at) > localMaxAge) && t.readLocal(ctx) {
			at = time.Now()
		}
	}
}

// refreshPeers refreshes the other members' certificates.
func (t *Service) refreshPeers(ctx context.Context) {
	for {
		if s := t.Cluster.CachedState(); s.At(levelTrust) {
			for _, m := range s.LogMembers() {
				if m.ID == t.ID {
					continue
				}
				k, err := t.fetch(ctx, m)
				if err == nil && t.admin != nil && t.md().Process.Alive() {
					err = t.admin.Replica.SaveTrust(k.Trust)
				}
				if err != nil { // the previous certificates stay in use
					t.Log.Debug("cannot refresh the certificates of another member's mysqld", "name", m.Name, "err", err)
				}
			}
			if t.admin != nil {
				found := t.checkSource(ctx, &s)
				t.mu.Lock()
				t.problem = found
				t.mu.Unlock()
			}
		}
		if wait.Idle(ctx, peerInterval) != nil {
			return
		}
	}
}

// fetch asks member m's agent for the certificates of its mysqld, and caches them.
func (t *Service) fetch(ctx context.Context, m raftfsm.Member) (peerCerts, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	c, err := rpc.Call[mysqlctl.Certificates](ctx, t.HTTP, m.Address, api.PathCertificates, nil)
	var k peerCerts
	switch {
	case errors.Is(err, api.ErrUnknownPath):
		k.why = "its agent runs a release that does not publish mysqld's certificates"
	case err != nil:
		return k, err
	default:
		k = certsOf(m, c)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.others[m.ID] = k
	return k, nil
}

// certsOf returns how to verify the mysqld of member m, which presents c.
func certsOf(m raftfsm.Member, c mysqlctl.Certificates) peerCerts {
	if c.Off {
		return peerCerts{off: true}
	}
	trust, err := c.Trust(m.MySQLHost, time.Now())
	trust.Source = string(m.ID)
	if err != nil {
		return peerCerts{Trust: trust, why: "its certificate cannot be verified: " + err.Error()}
	}
	return peerCerts{Trust: trust, presented: c}
}

// memberAt returns the index of the member whose mysqld is at an address, or -1.
func memberAt(s *raftfsm.State, host string, port int) int {
	return slices.IndexFunc(s.Members, func(m raftfsm.Member) bool { return m.MySQLHost == host && m.MySQLPort == port })
}

// trustFor returns the TLS options for verifying the mysqld at an address. If that server is to be used
// without verification, why gives the reason.
func (t *Service) trustFor(ctx context.Context, s *raftfsm.State, host string, port int) (trust mysqlctl.Trust, why string, err error) {
	i := memberAt(s, host, port)
	if o := s.External; i < 0 && o != nil && o.Host == host && o.Port == port {
		return mysqlctl.Trust{Plain: o.Plain}, "", nil // keep the TLS setting that the replica used before ha managed it
	}
	if i < 0 {
		return trust, "the server is not a member of the cluster", nil
	}
	m := s.Members[i]
	t.mu.Lock()
	k, ok := t.others[m.ID]
	t.mu.Unlock()
	if !ok {
		k, err = t.fetch(ctx, m)
		answered := (*coded.Error)(nil)
		switch {
		case err == nil:
		case t.admin != nil && t.admin.Replica.SavedTrust(string(m.ID)).CA != "": // saved by an earlier run of this agent
			k = peerCerts{Trust: t.admin.Replica.SavedTrust(string(m.ID))}
		case s.Policy.SourceTLS == raftfsm.TLSAny: // it needs no certificates
		case errors.As(err, &answered):
			k.why = answered.Error()
		default: // without certificates, any server could pose as that mysqld
			return trust, "", coded.Refused(coded.CodeSourceUnverified,
				"the agent of %s does not answer, and no other agent has its mysqld's certificates: %w", m.Name, err).
				WithHint("start the agent on the source's host")
		}
	}
	return k.trustUnder(s.Policy.SourceTLS, m.Name)
}

// trustForDonor is like trustFor, but first fetches the donor's current certificates, which change with a
// rebuild. Unlike replication, CLONE does not retry after a failed verification.
func (t *Service) trustForDonor(ctx context.Context, s *raftfsm.State, host string, port int) (trust mysqlctl.Trust, why string, err error) {
	if i := memberAt(s, host, port); i >= 0 {
		if _, err := t.fetch(ctx, s.Members[i]); err != nil { // the previous certificates stay in use
			t.Log.Debug("cannot refresh the donor's certificates", "err", err)
		}
	}
	return t.trustFor(ctx, s, host, port)
}

// noTLSHint tells an operator how to fix a mysqld without TLS.
const noTLSHint = "give that mysqld valid TLS certificates and a non-empty tls_version (its error log shows why TLS is off), " +
	"or allow replication without TLS: ha config set source_tls=any"

// trustUnder returns the TLS options that the source_tls policy requires for connecting to a member's mysqld.
func (k peerCerts) trustUnder(policy raftfsm.SourceTLS, name string) (trust mysqlctl.Trust, why string, err error) {
	switch {
	case policy == raftfsm.TLSAny:
		return mysqlctl.Trust{Plain: k.off}, "", nil
	case k.off:
		return trust, "", coded.Refused(coded.CodeNoTLS, "the mysqld of %s has no TLS", name).
			WithHint("%s", noTLSHint)
	case k.why == "":
		return k.Trust, "", nil
	case policy == raftfsm.TLSVerified:
		return trust, "", coded.Refused(coded.CodeSourceUnverified, "%s cannot be verified: %s", name, k.why).
			WithHint("fix the source's certificate, or allow replication from unverified sources: ha config set source_tls=%s", raftfsm.TLSAuto)
	}
	return trust, k.why, nil
}

// checkSource checks that the local server can verify its source, and reports any problem.
func (t *Service) checkSource(ctx context.Context, s *raftfsm.State) []raftfsm.Problem {
	p, ok := s.Member(s.Primary)
	if !ok || s.Phase != raftfsm.PhaseSettled || !t.md().Process.Alive() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	own, allowAny := t.local(), s.Policy.SourceTLS == raftfsm.TLSAny
	noTLS := own != nil && own.Off
	if p.ID == t.ID && own != nil && (allowAny || !noTLS) {
		if err := t.admin.Accounts.RequireTLS(ctx, !allowAny); err != nil {
			t.Log.Warn("cannot update the TLS requirement of the replication accounts", "err", err)
		}
	}
	if noTLS && !allowAny {
		return []raftfsm.Problem{{
			Code: coded.CodeNoTLS,
			Text: "this node's mysqld has no TLS, so replicas cannot connect to it when it is the primary: " + noTLSHint,
		}}
	}
	if p.ID == t.ID {
		return nil
	}
	trust, why, err := t.trustFor(ctx, s, p.MySQLHost, p.MySQLPort)
	if e := (*coded.Error)(nil); errors.As(err, &e) {
		code := e.Code
		if code == coded.CodeNoTLS { // the source's own agent reports the missing TLS
			code = coded.CodeSourceUnverified
		}
		return []raftfsm.Problem{{Code: code, Text: "this replica refuses to connect to its source: " + e.Error() + ": " + e.Hint}}
	}
	c, err := t.admin.Replica.Channel(ctx)
	if err != nil || !t.leadsTo(p, c.Host, c.Port, false) {
		return nil
	}
	t.stopOutdated(ctx, s, p, c, trust)
	switch {
	case allowAny:
	case c.VerificationFailed():
		return []raftfsm.Problem{{
			Code: coded.CodeSourceRefused,
			Text: fmt.Sprintf("this replica rejects the server at the address of %s (%s:%d), "+
				"because its certificate is not that of %s (%s): check which host has that address; "+
				"if it really is %s, turn verification off: ha config set source_tls=%s",
				p.Name, p.MySQLHost, p.MySQLPort, p.Name, tlsReason(c.Error.Text), p.Name, raftfsm.TLSAny),
		}}
	case why != "":
		return []raftfsm.Problem{{Code: coded.CodeSourceUnverified, Text: "this replica cannot verify that its source is " + p.Name + ": " + why}}
	case !c.Verifies && !c.Connecting:
		return []raftfsm.Problem{{
			Code: coded.CodeSourceUnverified,
			Text: "this replica does not verify its source's certificate yet: " +
				"verification starts at the next change of primary, or after `ha mysqld restart " + t.Config.Name + "`",
		}}
	}
	return nil
}

// stopOutdated stops the receiver thread if its channel c to primary p needs other settings. The coordinator then
// reconfigures it.
func (t *Service) stopOutdated(ctx context.Context, s *raftfsm.State, p raftfsm.Member, c mysqlctl.Channel, trust mysqlctl.Trust) {
	switch {
	case c.Connecting && !c.Matches(t.routeAt(s, p, c.Host, trust).trust): // reconnecting cannot succeed
		t.Log.Info("stopping the replication receiver thread because its source's certificates have changed", "primary", p.Name)
	case t.needlesslyByName(s, p, c, trust) && t.mayInterrupt(s):
		t.Log.Info("stopping the replication receiver thread to give it the source's IP address instead of its name", "primary", p.Name)
	default:
		return
	}
	if _, err := t.md().Replica.SealReplica(ctx); err != nil {
		t.Log.Warn("cannot stop the replication receiver thread", "err", err)
	}
}

// mayInterrupt reports whether replication works, so that the coordinator would start a stopped receiver again at once.
func (t *Service) mayInterrupt(s *raftfsm.State) bool {
	r := t.LastReport()
	coordinator, _ := t.Cluster.Leader()
	idle := coordinator != "" && s.Phase == raftfsm.PhaseSettled && s.Request == nil && s.Intent == nil
	return idle && !t.InMaintenance() && r.Replica != nil && r.Replica.IORunning && r.Replica.SQLRunning &&
		(!r.Flavor.DropsRelayLog || r.Executed.Contains(r.Received)) // such a server applies its backlog before it reconnects
}

// tlsReason extracts the TLS error from an error message of the replication receiver thread.
func tlsReason(text string) string {
	if _, reason, ok := strings.Cut(text, "Message: "); ok {
		return reason
	}
	return text
}

// Problems reports a source that cannot be verified, or a mysqld without TLS.
func (t *Service) Problems() []raftfsm.Problem {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Concat(t.problem, t.unreachable)
}
