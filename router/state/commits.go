// This file follows what a session has committed.

package state

import (
	"ha/internal/catalog"
	"ha/router/protocol"
	"ha/router/sqlscan"
)

// commits is what the server has reported of a connection's commits.
type commits struct {
	last string // a GTID
	// doubtful is true if the connection may have committed something after last.
	doubtful bool
}

// defersCommit reports whether a write would certainly not be committed at its end.
func (s *Session) defersCommit() bool {
	if !s.autocommit() {
		return true
	}
	return s.begun() && !s.transaction.is(readingAfterError, writingAfterError)
}

// mayCommit reports whether a statement that is about to run can add a transaction to the binary log.
func (s *Session) mayCommit(e *sqlscan.Effects, traits catalog.Traits) bool {
	t := &s.transaction
	switch {
	case e.Kind == sqlscan.Other || !t.atomic():
		return true
	case e.Kind == sqlscan.Commit || e.Kind == sqlscan.Begin || e.Has(sqlscan.SetsAutocommit):
		return t.mayHaveWritten()
	case s.defersCommit():
		return false
	}
	return mayWrite(e) || traits.Has(catalog.Writes)
}

// recordCommit notes the answer to a statement that may have committed. It returns its GTID if that is certain.
func (s *Session) recordCommit(e *sqlscan.Effects, r *protocol.Reply, gtid string) string {
	commits := e.Kind == sqlscan.Commit || e.Kind == sqlscan.Write
	plain := commits && r.Err == nil && !r.ResultSet && s.transaction.atomic()
	s.commits.doubtful = !plain || gtid == "" || !s.logsNormally()
	if s.commits.doubtful {
		return ""
	}
	s.commits.last = gtid
	return gtid
}

// logsNormally reports whether the session's commits reach the replicas, with its connection ID and the next GTID.
func (s *Session) logsNormally() bool {
	vs := &s.variables
	return s.pinned == "" && vs.obstacle() == "" && vs.get("gtid_domain_id", "skip_replication").name == "" && vs.get(gtidTracker).value != "ALL_GTIDS"
}

// LastCommit returns the last GTID that the server has reported to the connection, or "". certain is false if the
// connection may have committed something since.
func (s *Session) LastCommit() (gtid string, certain bool) {
	return s.commits.last, !s.commits.doubtful
}

// Inherit notes that the session continues on the connection of another.
func (s *Session) Inherit(former *Session) { s.commits = former.commits }
