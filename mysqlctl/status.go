package mysqlctl

import (
	"context"
	"slices"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// Status is a snapshot of a server's state.
type Status struct {
	ServerUUID string `json:"server_uuid"`
	Version    string `json:"version"`
	// ReadOnly and SuperReadOnly are the values of read_only and super_read_only. They do not prove that
	// writes have stopped, because they are already 1 while the SET waits behind a commit. See Fence.
	ReadOnly      bool `json:"read_only"`
	SuperReadOnly bool `json:"super_read_only"`
	// OnlyReadOnly means that the server has no super_read_only, so that SuperReadOnly repeats ReadOnly.
	OnlyReadOnly bool `json:"-"`
	// EnforcesOrder is MariaDB's gtid_strict_mode: see [Replica.RelaxOrder].
	EnforcesOrder bool `json:"-"`
	// EncryptsLogs means that the server encrypts its binary log and its relay log.
	EncryptsLogs bool `json:"-"`
	// OnlyAgentAcks is set by an agent that acknowledges instead of this server. No commit then depends on the relay log.
	OnlyAgentAcks bool `json:"-"`

	Executed gtid.Set       `json:"executed"` // gtid_executed, which is read after Received
	Received gtid.Set       `json:"received"` // the complete transactions that all channels have received
	Purged   gtid.Set       `json:"purged"`   // gtid_purged: transactions that were executed but are not in the binary log
	Replica  *ReplicaStatus `json:"replica,omitempty"`
	// ReplicaAck reports whether the receiver actually acknowledges (Rpl_semi_sync_replica_status).
	ReplicaAck bool `json:"replica_ack"`
	// ReplicaAckWanted is rpl_semi_sync_replica_enabled, which takes effect only when the receiver starts.
	ReplicaAckWanted bool         `json:"replica_ack_wanted"`
	Source           SourceStatus `json:"source"`
	// Waiting counts the sessions that wait for an acknowledgement, including killed ones, and those
	// behind them in the commit queue.
	Waiting     int           `json:"waiting"`
	WaitingFor  time.Duration `json:"waiting_for"` // how long the oldest waiting statement has been running
	DumpThreads []DumpThread  `json:"dump_threads,omitempty"`
	Problems    []Problem     `json:"problems,omitempty"`
	Uptime      time.Duration `json:"uptime"` // whole seconds
	// NoClone means that the version supports CLONE but the plugin is not active.
	NoClone bool `json:"no_clone,omitempty"`
}

// ReplicaStatus is the state of a replication channel.
type ReplicaStatus = flavor.ReplicaStatus

// ReplicaError is the last error of a replication thread.
type ReplicaError = flavor.ReplicaError

// SourceStatus is the state of semi-sync replication on a server in its role as a source.
type SourceStatus = flavor.SourceStatus

// DumpThread describes the Binlog Dump thread that serves one connected replica.
type DumpThread = flavor.DumpThread

// Problem describes a setting that breaks one of ha's guarantees. Its Code does not change between releases.
type Problem struct {
	Code string `json:"code"`
	Text string `json:"text"`
}

// Status reads the server's state in one round trip. Commits that wait for an acknowledgement do not block it.
func (s *Monitor) Status(ctx context.Context) (st Status, err error) {
	err = s.files.betweenRewrites(ctx, func() (err error) {
		st, err = s.status(ctx)
		return err
	})
	return st, err
}

func (s *Monitor) status(ctx context.Context) (Status, error) {
	info, raw, err := s.conn.queryStatus(ctx)
	if err != nil {
		return Status{}, err
	}
	fl := info.Flavor
	st := Status{
		ServerUUID: info.UUID, Version: info.Version, ReadOnly: raw.ReadOnly, SuperReadOnly: raw.SuperReadOnly,
		Executed: raw.Executed, Received: raw.Received, Purged: s.purged.orLast(ctx, fl, raw.Purged),
		Replica: raw.Replica, ReplicaAck: raw.ReplicaAck, ReplicaAckWanted: raw.ReplicaAckWanted,
		Source: raw.Source, Waiting: raw.Waiting, WaitingFor: raw.WaitingFor, DumpThreads: raw.DumpThreads,
		Uptime: raw.Uptime, NoClone: fl.Has(flavor.Clone) && !fl.Has(flavor.CloneLoaded),
		OnlyReadOnly: !fl.Has(flavor.SuperReadOnly), EnforcesOrder: flavor.IsOn(raw.Variables[strictMode]),
		EncryptsLogs: flavor.IsOn(raw.Variables[fl.Name(flavor.BinlogEncryption)]),
	}
	if st.ReadOnly { // the agent turns it off on a replica, so that is no problem
		delete(raw.Variables, strictMode)
	}
	if r := st.Replica; r != nil {
		if raw.IgnoresTables {
			refilling := s.refills.observeApplier(relayPolicyOf(fl), st.Executed) // the agent then sets this filter itself
			r.Filtered = r.Filtered || !refilling
		}
		if raw.Partial {
			st.Received, err = s.relay.completeReceived(st.Received, st.Executed)
			if err != nil {
				r.SQLError = flavor.UnreadableRelayLog(err)
			}
		}
		s.progress.update(r, raw.Progress)
		r.ReadTo = raw.Progress.Position
		s.adjustNetTimeout(ctx, fl, r)
	}
	semiSync := fl.Has(flavor.SemiSyncSourceLoaded) && fl.Has(flavor.SemiSyncReplicaLoaded)
	// A Binlog Dump thread under the agent's own account serves the agent (see Dump), not a replica.
	st.DumpThreads = slices.DeleteFunc(st.DumpThreads, func(d DumpThread) bool { return d.User == s.cfg.Account.User })
	s.cutoffs.polled(ctx, &st)
	s.repeatLostAck(fl, &st)
	s.skips.check(fl, info.UUID, !st.ReadOnly && st.Replica == nil) // after the position was read, so that it covers that position
	st.Problems = append(problems(semiSync, raw.Variables, st.Replica), s.filterProblems(&st)...)
	st.Problems = append(st.Problems, skipProblems(raw.Skips)...)
	st.Problems = append(st.Problems, s.refills.refillProblems(st.Replica)...)
	st.Problems = append(st.Problems, s.conn.startProblems()...)
	s.conn.replenishSessions(ctx, int(s.source.barriers.waiting.Load()))
	return st, nil
}

// queryStatus reads the server's status. If a semi-sync plugin has been installed or uninstalled since the last
// call, it detects the server's features again and repeats the query.
func (s *Connections) queryStatus(ctx context.Context) (flavor.Info, flavor.Status, error) {
	s.mu.Lock()
	p, info := s.pool, s.info
	s.mu.Unlock()
	if p == nil {
		return info, flavor.Status{}, ErrNotRunning
	}
	st, err := info.Flavor.Status(ctx, s.read)
	if !st.PluginsChanged {
		return info, st, err
	}
	if info, err = readInfo(ctx, p); err != nil {
		return info, st, err
	}
	s.mu.Lock()
	if s.pool == p {
		s.info.Flavor = info.Flavor
	}
	s.mu.Unlock()
	st, err = info.Flavor.Status(ctx, s.read)
	return info, st, err
}

// AcksFor is the user variable that an agent sets when it sends semi-sync acknowledgements on behalf of
// its own mysqld. The value identifies that server.
const AcksFor = flavor.AcksFor
