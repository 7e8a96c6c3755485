package agent

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"ha/mysqlctl"
	"ha/raftfsm"
)

// verified is a mysqld that follows and copies only from servers that are known.
type verified struct {
	baseServer
	a *Agent
}

// Start refuses a server_id that another member's server has, and to start without inherited settings.
func (v verified) Start(ctx context.Context) error {
	if err := v.a.ownServerID(ctx, v.baseServer); err != nil {
		return worded(err)
	}
	if _, err := readInheritance(&v.a.cfg); err != nil {
		return fmt.Errorf("the settings kept at the takeover cannot be read: repair or remove %s, and restart the agent: %w", filepath.Join(v.a.cfg.DataDir, inheritedFile), err)
	}
	return v.Mysqld.Start(ctx)
}

// Adopt notes the server_id for others that ask.
func (v verified) Adopt(ctx context.Context) (bool, error) {
	found, err := v.Mysqld.Adopt(ctx)
	if found {
		if id, _, err := v.serverID(); err == nil {
			v.a.usedID.Store(id)
		}
	}
	return found, err
}

// Follow says by what the source is known.
func (v verified) Follow(ctx context.Context, src mysqlctl.Source, ack bool) error {
	if s := v.a.fsm.State(); s.At(levelTrust) && !v.verifiesOutside(ctx, &s, src) {
		how, _, err := v.a.trust.Load().of(ctx, &s, src.Host, src.Port)
		if err != nil {
			return worded(err)
		}
		told := mysqlctl.WithTrust(ctx, how)
		err = v.Mysqld.Follow(told, src, ack)
		if errors.Is(err, mysqlctl.ErrNotConnected) && v.changed(ctx, &s, src, how) {
			return v.Follow(ctx, src, ack)
		}
		return err
	}
	return v.Mysqld.Follow(ctx, src, ack)
}

// verifiesOutside reports whether the channel leads to the outside source and verifies it with a
// CA that the user has configured. Its TLS options then stay as they are.
func (v verified) verifiesOutside(ctx context.Context, s *raftfsm.State, src mysqlctl.Source) bool {
	if o := s.Outside; v.admin == nil || o == nil || o.Host != src.Host || o.Port != src.Port {
		return false
	}
	c, err := v.admin.Channel(ctx)
	return err == nil && c.Verifies && c.Host == src.Host && c.Port == src.Port
}

// EnableEvents adds the events that stay disabled to the cluster's history.
func (v verified) EnableEvents(ctx context.Context) error {
	if v.admin == nil {
		return v.Mysqld.EnableEvents(ctx)
	}
	unknown, err := v.admin.RestoreEvents(ctx)
	if len(unknown) > 0 {
		v.a.note("events stay disabled because their state on the previous primary is unknown (ALTER EVENT ... ENABLE starts them): " + someOf(unknown))
	}
	return err
}

// changed says whether a source that is refused has had other certificates for a moment, of which was not
// heard yet. The receiver is stopped then, to be led there anew.
func (v verified) changed(ctx context.Context, s *raftfsm.State, src mysqlctl.Source, how mysqlctl.Trust) bool {
	i := memberAt(s, src.Host, src.Port)
	if v.admin == nil || i < 0 {
		return false
	}
	if c, err := v.admin.Channel(ctx); err != nil || !c.Refuses() {
		return false
	}
	if k, err := v.a.trust.Load().ask(ctx, s.Members[i]); err != nil || k.Trust == how {
		return false
	}
	_, err := v.SealReplica(ctx)
	return err == nil
}

// Clone copies from a known donor.
func (v verified) Clone(ctx context.Context, donor mysqlctl.Source, dir string, limit int64, progress func(mysqlctl.CloneProgress)) error {
	if s := v.a.fsm.State(); v.admin != nil && s.At(levelTrust) {
		how, why, err := v.a.trust.Load().ofDonor(ctx, &s, donor.Host, donor.Port)
		if err != nil {
			return worded(err)
		}
		if why != "" {
			v.a.log.Warn("the donor of a copy is not verified", "donor", donor.Host, "why", why)
		}
		donor.NoTLS = how.Plain
		if err := v.admin.KnowDonor(ctx, how); err != nil {
			return fmt.Errorf("say by what the donor is known: %w", err)
		}
	}
	return v.Mysqld.Clone(ctx, donor, dir, limit, progress)
}
