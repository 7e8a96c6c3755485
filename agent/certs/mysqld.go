// This file adds certificate verification to replication and to CLONE.

package certs

import (
	"context"
	"errors"
	"fmt"

	"ha/agent/component"
	"ha/agent/node/mysqld"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// Verifying wraps md so that it replicates and clones only from servers whose certificates it has verified.
// admin is the unwrapped server, or nil.
func (t *Service) Verifying(md *mysqld.Server, admin *mysqlctl.Server) *mysqld.Server {
	v := verified{Replica: md.Replica, Cloner: md.Cloner, Env: t.Env, admin: admin, certs: t}
	wrapped := *md
	wrapped.Replica = v
	wrapped.Cloner = v
	wrapped.Monitor = namingMonitor{md.Monitor, t}
	return &wrapped
}

// verified is the parts of a mysqld that replicate and clone, only from verified servers.
type verified struct {
	mysqld.Replica
	mysqld.Cloner
	*component.Env
	admin *mysqlctl.Server
	certs *Service
}

// Follow starts replication from src, with the TLS options that verify src's certificate.
func (v verified) Follow(ctx context.Context, src mysqlctl.Source, ack bool) error {
	if s := v.Cluster.CachedState(); s.At(levelTrust) && !v.verifiesExternal(ctx, &s, src) {
		trust, _, err := v.certs.trustFor(ctx, &s, src.Host, src.Port)
		if err != nil {
			return component.WithCodeInText(err)
		}
		trusted, err := v.direct(ctx, &s, src, trust)
		if err != nil {
			return err
		}
		err = v.Replica.Follow(ctx, trusted, ack)
		if errors.Is(err, mysqlctl.ErrNotConnected) && v.stopIfCertsChanged(ctx, &s, src, trust) {
			return v.Follow(ctx, src, ack)
		}
		return err
	}
	return v.Replica.Follow(ctx, src, ack)
}

// direct returns src with the address and the TLS options that mysqld gets.
func (v verified) direct(ctx context.Context, s *raftfsm.State, src mysqlctl.Source, trust mysqlctl.Trust) (mysqlctl.Source, error) {
	name := src.Host
	r, err := v.certs.routeTo(ctx, s, name, src.Port, trust)
	src.Host, src.Trust = r.host, &r.trust
	if r.agentChecks {
		if err = mysqlctl.VerifySource(ctx, v.Dial, src, trust, name); err != nil {
			_, _ = v.certs.fetch(ctx, s.Members[memberAt(s, name, src.Port)]) // for the next attempt, in case the certificate is new
		}
	}
	return src, err
}

// verifiesExternal reports whether the server already replicates from the external source and verifies it with
// a CA that the user configured. In that case the agent leaves the channel's TLS options unchanged.
func (v verified) verifiesExternal(ctx context.Context, s *raftfsm.State, src mysqlctl.Source) bool {
	if o := s.External; v.admin == nil || o == nil || o.Host != src.Host || o.Port != src.Port {
		return false
	}
	c, err := v.admin.Replica.Channel(ctx)
	return err == nil && c.Verifies && c.Host == src.Host && c.Port == src.Port
}

// stopIfCertsChanged reports whether the source failed verification because it has new certificates. If so,
// it also stops the replication receiver thread, so that the channel can be reconfigured.
func (v verified) stopIfCertsChanged(ctx context.Context, s *raftfsm.State, src mysqlctl.Source, trust mysqlctl.Trust) bool {
	i := memberAt(s, src.Host, src.Port)
	if v.admin == nil || i < 0 {
		return false
	}
	if c, err := v.admin.Replica.Channel(ctx); err != nil || !c.VerificationFailed() {
		return false
	}
	if k, err := v.certs.fetch(ctx, s.Members[i]); err != nil || k.Trust == trust {
		return false
	}
	_, err := v.Replica.SealReplica(ctx)
	return err == nil
}

// Clone clones from a verified donor.
func (v verified) Clone(ctx context.Context, donor mysqlctl.Source, dir string, limit int64, progress func(mysqlctl.CloneProgress)) error {
	if s := v.Cluster.CachedState(); v.admin != nil && s.At(levelTrust) {
		trust, why, err := v.certs.trustForDonor(ctx, &s, donor.Host, donor.Port)
		if err != nil {
			return component.WithCodeInText(err)
		}
		if why != "" {
			v.Log.Warn("cloning from a donor whose certificate is not verified", "donor", donor.Host, "why", why)
		}
		donor.NoTLS = trust.Plain
		if err := v.admin.Replica.SetDonorCA(ctx, trust); err != nil {
			return fmt.Errorf("set the donor's CA: %w", err)
		}
	}
	return v.Cloner.Clone(ctx, donor, dir, limit, progress)
}
