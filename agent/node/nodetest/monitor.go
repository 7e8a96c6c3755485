package nodetest

import (
	"cmp"
	"context"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
)

// Status returns the server's status after StatusDelay.
func (s *Server) Status(ctx context.Context) (st mysqlctl.Status, err error) {
	var takes time.Duration
	if err := s.read(ctx, "Status", func() { st, takes = s.status(), s.StatusDelay }); err != nil {
		return mysqlctl.Status{}, err
	}
	if takes > 0 {
		if !wait.Sleep(ctx, takes) {
			return mysqlctl.Status{}, ctx.Err()
		}
		s.View(func(s *State) { st = s.status() })
	}
	return st, nil
}

func (s *State) status() mysqlctl.Status {
	readOnly := s.ReadOnly || s.fenceQueued() // as MySQL 9 shows it
	st := mysqlctl.Status{
		ServerUUID: s.UUID, Version: s.Version, NoClone: s.NoClone, ReadOnly: readOnly, SuperReadOnly: readOnly,
		OnlyReadOnly: s.group.MariaDB, Executed: s.position().Executed, Received: s.Received, Purged: s.purged,
		ReplicaAck: s.connected() && s.Ack, ReplicaAckWanted: s.Ack,
		Waiting: s.Waiting + len(s.waiters), WaitingFor: s.WaitingFor,
		Source: mysqlctl.SourceStatus{Plugin: true, Enabled: s.SemiSync, On: s.SemiSync, WaitForCount: s.AckCount, YesTx: s.YesTx, NoTx: s.NoTx},
	}
	if len(s.waiters) > 0 {
		st.WaitingFor = max(st.WaitingFor, time.Since(s.waiters[0].from))
	}
	if (s.diskIsFull() || s.crashing) && !s.ReadOnly { // the clients are taken to write without a pause
		st.Waiting, st.WaitingFor = st.Waiting+1, max(st.WaitingFor, time.Since(s.loggedAt))
	}
	for _, uuid := range s.Attached {
		st.DumpThreads = append(st.DumpThreads, mysqlctl.DumpThread{ReplicaUUID: uuid, SemiSync: true})
	}
	for _, l := range s.dumpThreads() {
		st.DumpThreads = append(st.DumpThreads, mysqlctl.DumpThread{ReplicaUUID: l.uuid, SemiSync: l.ack})
	}
	if s.Source.Host != "" {
		st.Replica = s.replicaStatus()
	}
	return st
}

func (s *State) replicaStatus() *mysqlctl.ReplicaStatus {
	r := &mysqlctl.ReplicaStatus{SourceHost: s.Source.Host, SourcePort: cmp.Or(s.Source.Port, 3306), SourceUUID: s.sourceUUID,
		User: s.Source.User, IOState: "No", SQLState: "No", Channels: 1, AutoPos: true}
	switch {
	case s.connected():
		r.IOState = "Yes"
	case s.Receiving:
		r.IOState = "Connecting"
	}
	r.IOError = s.ioErr
	r.SQLError = s.ApplierError
	if s.applying {
		r.SQLState = "Yes"
	}
	switch {
	case !s.LastReceived.IsZero():
		r.HeartbeatAge = time.Since(s.LastReceived)
	case s.networked(): // a server that runs alone receives heartbeats continuously
		r.HeartbeatAge = -1
	}
	return r
}

// ProbeDisk counts the probe.
func (s *Server) ProbeDisk(ctx context.Context) error {
	var takes time.Duration
	s.View(func(s *State) { takes = s.ProbeTakes })
	if takes > 0 {
		wait.Sleep(ctx, takes)
	}
	defer s.lock()()
	s.Probes++
	s.probedAt = time.Now()
	return s.Fail["ProbeDisk"]
}

// CommittedAfterProbe reports whether a transaction was logged more than d after the last call of ProbeDisk.
func (s *Server) CommittedAfterProbe(d time.Duration) bool {
	defer s.lock()()
	return s.Probes > 0 && len(s.binlog) > 0 && s.binlog[len(s.binlog)-1].at.After(s.probedAt.Add(d))
}

// SyncTime returns the fsync latency of a fast disk, after as many probes as a real server needs.
func (s *Server) SyncTime() time.Duration {
	defer s.lock()()
	if s.Probes < 30 {
		return 0
	}
	return time.Millisecond
}
