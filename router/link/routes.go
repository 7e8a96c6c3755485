package link

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"ha/api/routing"
	"ha/mysqlctl"
	"ha/raftfsm"
	"ha/router/proxy"
)

// replicaGrace is how long a replica stays in use when its agent is silent or has missed a promotion, while other
// agents are reached. It covers a restart of the agent.
const replicaGrace = routing.Silence + 2*time.Second

// routes returns where sessions belong now.
func (t *topology) routes(now time.Time) proxy.Routes {
	r := proxy.Routes{Cluster: t.Cluster.ID}
	p, why := t.primary()
	r.Why = why
	if why == "" {
		m, _ := t.member(p.Node)
		if s, err := t.server(m); err != nil {
			r.Why = fmt.Sprintf("the router cannot verify the primary %s: %v", m.Name, err)
		} else {
			r.Primary, t.epoch = &s, p.Epoch
		}
	}
	r.Epoch = t.epoch
	for _, m := range t.Cluster.Members {
		known := t.Servers[m.ID]
		if known.Readable && len(t.views) > 0 && now.Sub(t.confirmed[m.ID]) > replicaGrace {
			known.Readable = false // recorded, so that it stays out when the other agents are lost too
			t.Servers[m.ID] = known
		}
		if !known.Readable || m.ID == p.Node || t.displaced(m) {
			continue
		}
		if s, err := t.server(m); err == nil {
			r.Replicas = append(r.Replicas, s)
		}
	}
	return r
}

// primary returns the latest primary, and why it must not be used, if so.
func (t *topology) primary() (p primary, why string) {
	c := t.Cluster
	p = primary{c.Epoch, c.Primary}
	ahead := t.Opened.Epoch > c.Epoch
	if ahead {
		p = t.Opened
	}
	m, member := t.member(p.Node)
	switch {
	case c.ID == "":
		return p, cmp.Or(t.obstacle().Advice, t.unreached)
	case t.displaced(m):
		return p, t.whyForeign(m.Agent)
	case ahead && member:
	case c.External != "":
		return p, "the cluster follows the external source " + c.External + ", and accepts writes only after `ha cutover`"
	case t.isLost(p.Node):
		return p, "`ha recover` has excluded the primary, and no other has been promoted yet"
	case c.Phase == raftfsm.PhaseRevoke && c.Planned == 0: // a planned change can still be given up
		return p, "the cluster is choosing a primary: " + c.Why
	case !member:
		return p, "the cluster has not chosen a primary yet"
	case c.Phase == raftfsm.PhasePromote && t.Opened != p:
		return p, m.Name + " is being promoted"
	}
	if own, _ := t.viewOf(p.Node); own.Demoted && (t.Opened == p || t.knowsEpoch(own)) {
		if c.Planned != 0 {
			return p, m.Name + " is handing over to the next primary"
		}
		return p, m.Name + " is down or read-only, and has not been replaced yet: see `ha status`"
	}
	return p, ""
}

// next returns the target of the pending switchover, or nil.
func (t *topology) next() *proxy.Server {
	if m, ok := t.member(t.Cluster.Target); ok {
		if s, err := t.server(m); err == nil {
			return &s
		}
	}
	return nil
}

func (t *topology) server(m routing.Member) (s proxy.Server, err error) {
	s = proxy.Server{Name: m.Name, Address: m.MySQL}
	if t.verifiers != nil {
		s.TLS, err = t.verifiers.get(m.MySQL, t.Servers[m.ID].Trust)
	}
	return s, err
}

// verifiers holds the TLS configuration for each address, so that unchanged routes compare as equal.
type verifiers map[string]verifier

type verifier struct {
	trust  routing.Trust
	config *tls.Config
}

func (v verifiers) get(addr string, trust routing.Trust) (*tls.Config, error) {
	switch {
	case trust.Why != "":
		return nil, errors.New(trust.Why + "; fix that, or start the router with --server-tls off")
	case trust.CA == "":
		return nil, errors.New("no agent has sent its certificate yet")
	case v[addr].trust != trust:
		host, _, _ := net.SplitHostPort(addr)
		config, err := mysqlctl.TLSConfig(mysqlctl.Trust{CA: trust.CA, Named: trust.Named}, host)
		if err != nil {
			return nil, err
		}
		v[addr] = verifier{trust, config}
	}
	return v[addr].config, nil
}
