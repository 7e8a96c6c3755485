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
	// ReadOnly and SuperReadOnly are the variables. They prove nothing: they read
	// 1 while the SET still waits behind a commit. See Fence.
	ReadOnly      bool `json:"read_only"`
	SuperReadOnly bool `json:"super_read_only"`

	Executed gtid.Set       `json:"executed"` // read after Received
	Received gtid.Set       `json:"received"` // of all channels; complete transactions only
	Purged   gtid.Set       `json:"purged"`   // executed, and not in the binary log
	Replica  *ReplicaStatus `json:"replica,omitempty"`
	// ReplicaAck: the receiver acknowledges (Rpl_semi_sync_replica_status). It is
	// what counts; the flag alone changes nothing while the receiver runs.
	ReplicaAck bool `json:"replica_ack"`
	// ReplicaAckWanted is that flag (rpl_semi_sync_replica_enabled).
	ReplicaAckWanted bool         `json:"replica_ack_wanted"`
	Source           SourceStatus `json:"source"`
	// Waiting counts the sessions that wait for an acknowledgement, including killed ones, and those
	// behind them in the commit queue.
	Waiting     int           `json:"waiting"`
	WaitingFor  time.Duration `json:"waiting_for"` // the longest of them, since its statement began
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

// SourceStatus is the source side of semi-sync.
type SourceStatus = flavor.SourceStatus

// DumpThread is an attached replica.
type DumpThread = flavor.DumpThread

// Problem is a setting that breaks one of ha's guarantees. Code is stable.
type Problem struct {
	Code string `json:"code"`
	Text string `json:"text"`
}

// Status reads the server's state in one round trip. It never blocks behind
// commits that wait.
func (s *statusMonitor) Status(ctx context.Context) (Status, error) {
	info, raw, err := s.conn.queryStatus(ctx)
	if err != nil {
		return Status{}, err
	}
	fl := info.Flavor
	st := Status{
		ServerUUID: info.UUID, Version: info.Version, ReadOnly: raw.ReadOnly, SuperReadOnly: raw.SuperReadOnly,
		Executed: raw.Executed, Received: raw.Received, Purged: raw.Purged,
		Replica: raw.Replica, ReplicaAck: raw.ReplicaAck, ReplicaAckWanted: raw.ReplicaAckWanted,
		Source: raw.Source, Waiting: raw.Waiting, WaitingFor: raw.WaitingFor, DumpThreads: raw.DumpThreads,
		Uptime: raw.Uptime, NoClone: fl.Has(flavor.Clone) && !fl.Has(flavor.CloneLoaded),
	}
	if r := st.Replica; r != nil {
		if raw.IgnoresTables {
			_, refilling := s.files.refilled() // then the agent has set the filter itself
			r.Filtered = r.Filtered || !refilling
		}
		s.progress.update(r, raw.Progress)
		s.adjustNetTimeout(ctx, fl, r)
	}
	semiSync := fl.Has(flavor.SemiSyncSourceLoaded) && fl.Has(flavor.SemiSyncReplicaLoaded)
	// A dump thread of the agent's own account is not a replica: see Dump.
	st.DumpThreads = slices.DeleteFunc(st.DumpThreads, func(d DumpThread) bool { return d.User == s.cfg.Account.User })
	st.Problems = append(problems(semiSync, raw.Variables, st.Replica), s.filterProblems(&st)...)
	st.Problems = append(st.Problems, s.files.refillProblems(st.Replica)...)
	s.conn.replenishSessions(ctx, int(s.source.barriers.waiting.Load()))
	return st, nil
}

// queryStatus reads the status. If a semi-sync plugin was installed or uninstalled while the server
// runs, it inspects the server again first.
func (s *connections) queryStatus(ctx context.Context) (flavor.Info, flavor.Status, error) {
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

// AcksFor is the user variable in which an agent names the server that it acknowledges for.
const AcksFor = flavor.AcksFor
