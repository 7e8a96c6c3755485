package acks

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"ha/mysqlctl"
)

const (
	lookOld   = time.Second
	mendEvery = 5 * time.Second
	// changeBound is what a change of who acknowledges may take.
	changeBound = 2 * time.Second
	// sourceFile names the source for which the agent acknowledges: one that died and is started again goes
	// on with that.
	sourceFile = "source"
)

// Run keeps the log, and has that one of the two acknowledge that is to: after a change of the policy,
// after a start of the agent, and where the log cannot be written. When ctx ends mysqld takes over, so
// that the agent can be restarted.
func (s *Server) Run(ctx context.Context) error {
	serving, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	served := make(chan error, 1)
	go func() { served <- s.own.Run(serving) }()
	for ctx.Err() == nil {
		select {
		case <-s.looked:
			s.look(ctx)
		case <-ctx.Done():
		case err := <-served:
			return err
		}
	}
	if s.acking.Load() && s.Alive() {
		s.turn.aside(serving, func(ctx context.Context) { s.handBack(ctx, "the agent ends") })
	}
	end()
	return errors.Join(ctx.Err(), <-served)
}

// look changes who acknowledges where that is to be the other one.
func (s *Server) look(ctx context.Context) {
	seen := s.seen.Load()
	if seen == nil || time.Since(seen.at) > lookOld || !s.Alive() {
		return
	}
	unfit := s.own.Unfit()
	wanted := s.cfg.Wanted() && unfit == nil
	from, _ := s.own.Receives()
	if unfit != nil && from == nil && time.Since(s.mended) > mendEvery {
		s.mended = time.Now()
		if err := s.own.Mend(); err != nil {
			s.log.Debug("the agent's log cannot be written yet", "err", err)
		}
	}
	back, take := s.acking.Load() && !wanted, from == nil && wanted
	switch {
	case !back && !take || !s.mayTake(&seen.Status):
	case back:
		why := "the cluster wants it so"
		if unfit != nil {
			why = "the agent cannot keep the log: " + unfit.Error()
		}
		s.turn.aside(ctx, func(ctx context.Context) { s.handBack(ctx, why) })
	case take:
		s.turn.aside(ctx, s.takeOver)
	}
}

// mayTake says that mysqld acknowledges, or that an earlier agent did and nobody has ended that: whoever
// seals a replica, or takes it out of the ack set, ends its receiver or leaves no name.
func (s *Server) mayTake(st *mysqlctl.Status) bool {
	r := st.Replica
	if r == nil || !st.SuperReadOnly || r.IOState != "Yes" {
		return false
	}
	return st.ReplicaAck || s.noted() == net.JoinHostPort(r.SourceHost, strconv.Itoa(r.SourcePort))
}

// takeOver has the agent acknowledge in the place of mysqld, which goes on replicating. The source counts
// both as one for as long as both do.
func (s *Server) takeOver(ctx context.Context) {
	st, err := s.Mysqld.Status(ctx)
	if err != nil || !s.mayTake(&st) {
		return
	}
	src := mysqlctl.Source{Host: st.Replica.SourceHost, Port: st.Replica.SourcePort}
	src.User, src.Password = s.cfg.Account()
	if err = errors.Join(s.begin(ctx), s.relayUnsynced()); err == nil {
		s.note(src.Host, src.Port)
		s.acking.Store(true)
		err = s.own.Follow(ctx, source(src), true)
	}
	if err == nil {
		overlap(ctx, func(context.Context) time.Duration { silence, _ := s.own.Hears(); return silence })
		err = s.Mysqld.SetReplicaAck(ctx, false)
	}
	if err == nil {
		s.log.Info("the agent acknowledges in the place of mysqld")
		return
	}
	s.log.Debug("the agent does not acknowledge yet", "err", err)
	if !st.ReplicaAck || s.turn.ordered() { // an order sets all anew
		return
	}
	// mysqld goes on. Its receiver may stand, if this was ended at the wrong moment.
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeBound)
	defer cancel()
	if err := s.follow(last, src, true); err != nil {
		s.log.Warn("mysqld does not acknowledge in the place of its agent yet", "err", err)
		return
	}
	s.leave()
}

// handBack has mysqld acknowledge again. The agent ends when that does: a commit of which mysqld has
// received all without acknowledging it would wait for the next one.
func (s *Server) handBack(ctx context.Context, why string) {
	st, err := s.Mysqld.Status(ctx)
	if err != nil || !s.acking.Load() || st.Replica == nil || st.Replica.IOState == "No" { // sealed, by an order that came first
		return
	}
	if err := s.Mysqld.SetReplicaAck(ctx, true); err != nil {
		s.log.Warn("mysqld does not acknowledge in the place of its agent yet", "err", err)
		return
	}
	s.relaySynced()
	overlap(ctx, s.mysqldSilence)
	s.leave()
	s.log.Info("mysqld acknowledges in the place of its agent", "why", why)
}

// note keeps the name of the source for which the agent acknowledges; "" for none.
func (s *Server) note(host string, port int) {
	path := filepath.Join(s.cfg.Log.Dir, sourceFile)
	err := error(nil)
	if host == "" {
		err = os.Remove(path)
	} else {
		err = os.WriteFile(path, []byte(net.JoinHostPort(host, strconv.Itoa(port))), 0o644) //nolint:gosec // no secret
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		s.log.Debug("source not noted", "err", err)
	}
}

func (s *Server) noted() string {
	text, _ := os.ReadFile(filepath.Join(s.cfg.Log.Dir, sourceFile))
	return string(text)
}
