// Package acks has the agent beside a replica acknowledge the primary's commits, in the place of its
// mysqld. The agent receives the binary log too, and syncs once for a group of commits, where mysqld
// syncs once for each event. What mysqld had not received when it or its host died it gets from the
// agent's log.
package acks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/agent/node"
	"ha/agent/wait"
	"ha/agent/witness"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/xtra"
)

const (
	// ownerFile names the server_uuid of the data that the log belongs to.
	ownerFile = "beside"
	// level is how long a seal waits for mysqld to have read what its agent has.
	level     = 10 * time.Millisecond
	levelLook = time.Millisecond
	// completeStall is for how long nothing may come of the agent's own log before that is given up.
	completeStall = 3 * time.Second
	completeLook  = 2 * time.Millisecond
)

// Config is what a Server is made from.
type Config struct {
	Mysqld node.Mysqld
	Log    witness.Config // its Beside, Held and Pause are filled in
	// Wanted says that the cluster has agents acknowledge.
	Wanted func() bool
	// MostTakeover is how long this replica may come to need to take over: before it does, its
	// acknowledgements come later and later.
	MostTakeover func() time.Duration
	// Account is that with which this node replicates.
	Account func() (user, password string)
}

// Server is a mysqld whose agent may acknowledge.
type Server struct {
	node.Mysqld
	cfg Config
	own *witness.Log
	log *slog.Logger

	turn turn // of whoever changes who acknowledges

	executed atomic.Pointer[gtid.Set] // of the server that the log is of, as last seen
	owner    atomic.Pointer[string]   // its server_uuid
	acking   atomic.Bool              // the agent is to acknowledge
	seen     atomic.Pointer[look]
	looked   chan struct{} // somebody has; whoever looks does so several times a second
	lost     atomic.Bool   // see lost.go
	unsynced atomic.Bool   // see unsynced.go
	pace     pace
	mended   time.Time // when that was tried last; Run's own
}

// look is a look at mysqld.
type look struct {
	mysqlctl.Status
	at time.Time
}

// New opens the log.
func New(c Config) (*Server, error) {
	s := &Server{Mysqld: c.Mysqld, cfg: c, log: c.Log.Log, looked: make(chan struct{}, 1)}
	s.executed.Store(&gtid.Set{})
	text, err := os.ReadFile(filepath.Join(c.Log.Dir, ownerFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	owner := strings.TrimSpace(string(text))
	s.owner.Store(&owner)
	c.Log.Beside = func() string { return *s.owner.Load() }
	c.Log.Held = func() gtid.Set { return *s.executed.Load() }
	c.Log.Pause = s.pace.now
	if s.own, err = witness.Open(c.Log); err != nil {
		return nil, err
	}
	s.acking.Store(s.noted() != "") // as long as its mysqld receives
	_, err = os.Stat(s.unsyncedPath())
	s.unsynced.Store(err == nil)
	return s, s.openLost()
}

// Unwrap gives the server itself, which can do more.
func (s *Server) Unwrap() node.Mysqld { return s.Mysqld }

// beyond is what the agent has and its server lacks.
func (s *Server) beyond(pos mysqlctl.Position) gtid.Set {
	if *s.owner.Load() != pos.ServerUUID {
		return gtid.Set{}
	}
	has, _ := s.own.Position()
	return has.Minus(pos.All())
}

// Position has what the agent received, too.
func (s *Server) Position(ctx context.Context) (mysqlctl.Position, error) {
	pos, err := s.Mysqld.Position(ctx)
	if err == nil {
		pos.Received = pos.Received.Union(s.beyond(pos))
	}
	return pos, err
}

// Status has what the agent received, and says of a replica whose agent acknowledges that it does.
func (s *Server) Status(ctx context.Context) (mysqlctl.Status, error) {
	changes := s.turn.changes()
	st, err := s.Mysqld.Status(ctx)
	if err != nil {
		return st, err
	}
	s.seen.Store(&look{st, time.Now()})
	select {
	case s.looked <- struct{}{}:
	default:
	}
	st.Received = st.Received.Union(s.beyond(mysqlctl.Position{ServerUUID: st.ServerUUID, Executed: st.Executed, Received: st.Received}))
	if st.ServerUUID == *s.owner.Load() {
		s.executed.Store(&st.Executed)
	}
	s.tellLost(&st)
	if s.acking.Load() {
		_, connected := s.own.Receives()
		st.ReplicaAckWanted, st.ReplicaAck = true, connected
		if connected && st.Replica != nil {
			st.Replica = s.heard(*st.Replica)
			if changes || s.turn.changes() { // mysqld connects anew, and its agent receives meanwhile
				st.Replica.IOState = "Yes"
			}
		}
		st.Problems = slices.DeleteFunc(st.Problems, func(p mysqlctl.Problem) bool { return p.Code == "HA-SYNC-RELAY" })
		runs := st.Replica != nil && st.Replica.SQLState == "Yes"
		s.pace.look(time.Now(), st.Executed.Count(), st.Received.Minus(st.Executed).Count(), runs, s.cfg.MostTakeover())
	}
	return st, nil
}

// heard says of a replica what its agent hears from the source, which acknowledges and may be ahead of it.
func (s *Server) heard(r mysqlctl.ReplicaStatus) *mysqlctl.ReplicaStatus {
	silence, long := s.own.Hears()
	if r.HeartbeatAge < 0 || silence < r.HeartbeatAge {
		r.HeartbeatAge = silence
	}
	if long != "" {
		r.QueueingGTID = long
	}
	return &r
}

// Follow has the agent acknowledge, if somebody is to and the cluster wants it so.
func (s *Server) Follow(ctx context.Context, src mysqlctl.Source, ack bool) error {
	defer s.turn.take()()
	if !ack || !s.cfg.Wanted() || s.own.Unfit() != nil {
		s.leave()
		if s.lost.Load() {
			return errors.Join(s.Mysqld.Follow(ctx, src, false), s.own.Follow(ctx, source(src), false))
		}
		return s.follow(ctx, src, ack)
	}
	// A source listens to a new connection up to a second late: one that is there stays.
	from, connected := s.own.Receives()
	attached := connected && *from == source(src)
	if !attached {
		if err := errors.Join(s.begin(ctx), s.relayUnsynced()); err != nil {
			s.log.Warn("the agent cannot keep the log, so mysqld acknowledges", "err", err)
			s.leave()
			return s.follow(ctx, src, true)
		}
	}
	s.acking.Store(true)
	s.note(src.Host, src.Port)
	var both errgroup.Group
	var received error
	both.Go(func() error {
		if !attached {
			received = s.own.Follow(ctx, source(src), true)
		}
		return nil
	})
	both.Go(func() error { return s.Mysqld.Follow(ctx, src, false) })
	err := both.Wait()
	if errors.Is(received, witness.ErrGap) { // until it has applied more
		s.leave()
		return s.follow(ctx, src, true)
	}
	return errors.Join(err, received)
}

func source(src mysqlctl.Source) raftfsm.Source {
	return raftfsm.Source{Host: src.Host, Port: src.Port, User: src.User, Password: src.Password}
}

// begin sees that the log is of this server's data, and goes on from there.
func (s *Server) begin(ctx context.Context) error {
	if err := s.own.Seal(); err != nil { // else what it has is not known to the last transaction
		return err
	}
	pos, err := s.Mysqld.Position(ctx)
	if err != nil {
		return err
	}
	s.executed.Store(&pos.Executed)
	has, _ := s.own.Position()
	mine := *s.owner.Load() == pos.ServerUUID
	// One that ends before its mysqld is needed for nothing, and its source may have purged what comes next.
	if mine && (!pos.Executed.Contains(has) || has.Contains(pos.Executed)) {
		return nil
	}
	if err := s.own.BeginAnew(pos.Executed); err != nil || mine {
		return err
	}
	if err := xtra.ReplaceDurably(filepath.Join(s.cfg.Log.Dir, ownerFile), []byte(pos.ServerUUID+"\n"), 0o644); err != nil {
		return err
	}
	s.owner.Store(&pos.ServerUUID)
	return nil
}

// leave ends the agent's acknowledgements.
func (s *Server) leave() {
	if err := s.own.Seal(); err != nil { // what it has acknowledged was synced before
		s.log.Warn("the end of the agent's log is not durable", "err", err)
	}
	s.acking.Store(false)
	s.note("", 0)
}

// SetReplicaAck ends the agent's acknowledgements as well.
func (s *Server) SetReplicaAck(ctx context.Context, ack bool) error {
	defer s.turn.take()()
	s.leave()
	return s.Mysqld.SetReplicaAck(ctx, ack)
}

// SealReplica ends the acknowledgements of both.
func (s *Server) SealReplica(ctx context.Context) (mysqlctl.Position, error) {
	defer s.turn.take()()
	if s.lost.Load() {
		return mysqlctl.Position{}, errLost
	}
	if from, _ := s.own.Receives(); from != nil {
		if err := s.own.Seal(); err != nil {
			s.log.Warn("the end of the agent's log is not durable", "err", err)
		}
		s.awaitLevel(ctx)
	}
	s.note("", 0)
	pos, err := s.Mysqld.SealReplica(ctx)
	if err == nil {
		pos.Received = pos.Received.Union(s.beyond(pos))
	}
	return pos, err
}

// awaitLevel gives mysqld a moment to read what its source has sent: nothing has to be completed then.
func (s *Server) awaitLevel(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, level)
	defer cancel()
	for {
		pos, err := s.Mysqld.Position(ctx)
		if err != nil || s.beyond(pos).IsEmpty() || wait.For(ctx, levelLook) != nil {
			return
		}
	}
}

// Drain has mysqld apply what its agent has received, too.
func (s *Server) Drain(ctx context.Context) (gtid.Set, error) {
	pos, err := s.Mysqld.Position(ctx)
	if err != nil {
		return gtid.Set{}, err
	}
	if missing := s.beyond(pos); !missing.IsEmpty() {
		if err := s.complete(ctx, missing); err != nil {
			return pos.Executed, fmt.Errorf("receive %s from the agent's own log: %w", missing, err)
		}
	}
	return s.Mysqld.Drain(ctx)
}

// complete has mysqld receive from the agent's log.
func (s *Server) complete(ctx context.Context, missing gtid.Set) error {
	began := time.Now()
	port, end, err := s.own.Lend(ctx, 0)
	if err != nil {
		return err
	}
	defer end()
	src := mysqlctl.Source{Host: s.cfg.Log.Host, Port: port}
	src.User, src.Password = s.cfg.Account()
	if err := s.Mysqld.Follow(ctx, src, false); err != nil {
		return err
	}
	left := missing.Count()
	for moved := time.Now(); left > 0; {
		pos, err := s.Mysqld.Position(ctx)
		if err != nil {
			return err
		}
		if now := missing.Minus(pos.All()).Count(); now != left {
			left, moved = now, time.Now()
			continue
		}
		if time.Since(moved) > completeStall {
			return fmt.Errorf("nothing comes: %d transactions are missing", left)
		}
		if err := wait.For(ctx, completeLook); err != nil {
			return err
		}
	}
	_, err = s.Mysqld.SealReplica(ctx)
	s.log.Info("mysqld has received from its agent what it lacked", "transactions", missing.Count(), "took", time.Since(began).Round(time.Millisecond))
	return err
}

// DiscardReceived throws away what the agent has received and the server has not applied, too.
func (s *Server) DiscardReceived(ctx context.Context) error {
	defer s.turn.take()()
	s.leave()
	if err := s.Mysqld.DiscardReceived(ctx); err != nil {
		return err
	}
	return s.dropLog(ctx)
}

// dropLog begins the log anew where the server is.
func (s *Server) dropLog(ctx context.Context) error {
	pos, err := s.Mysqld.Position(ctx)
	if err != nil || s.beyond(pos).IsEmpty() {
		return err
	}
	return s.own.BeginAnew(pos.Executed)
}

// OfflineReceived has what the agent received, too.
func (s *Server) OfflineReceived() (gtid.Set, error) {
	set, err := s.Mysqld.OfflineReceived()
	if err != nil {
		return set, err
	}
	uuid, err := s.ServerUUIDOnDisk()
	return set.Union(s.beyond(mysqlctl.Position{ServerUUID: uuid, Received: set})), err
}

// Start begins as mysqld does: nothing is acknowledged.
func (s *Server) Start(ctx context.Context) error {
	defer s.turn.take()()
	s.leave()
	if err := s.Mysqld.Start(ctx); err != nil {
		return err
	}
	if err := s.dropUnsynced(ctx); err != nil {
		s.log.Warn("relay logs that may be damaged are not removed", "err", err)
	}
	return nil
}
