// This file follows a session's table locks and named locks.

package state

import (
	"fmt"
	"slices"

	"ha/internal/catalog"
	"ha/router/protocol"
	"ha/router/sqlscan"
)

// maxLockNames limits the names that are confirmed one by one.
const maxLockNames = 32

type locks struct {
	// tables is set by LOCK TABLES or a tracker, but cleared only by a statement. MySQL's tracker forgets the lock at an
	// implicit commit.
	tables bool
	// names are the named locks that the session holds. Until they are confirmed, it may hold fewer.
	names       []string
	unconfirmed bool
	// unnamed counts the locks whose names were not literals. If inexact is true, the session may hold any number.
	unnamed int
	inexact bool
	// inStrings is true if dynamic SQL may call GET_LOCK.
	inStrings bool
}

func (l *locks) holdsNamed() bool { return len(l.names) > 0 || l.unnamed > 0 }

func (l *locks) releaseNamed() { *l = locks{tables: l.tables, inStrings: l.inStrings} }

// mayHaveChanged notes that any of the named locks may have been released.
func (l *locks) mayHaveChanged() {
	l.unconfirmed = len(l.names) > 0
	l.inexact = l.inexact || l.unnamed > 0
}

func (l *locks) record(e *sqlscan.Effects, r *protocol.Reply) {
	certain := r.Err == nil && !e.Has(sqlscan.Versioned|sqlscan.Opaque)
	switch {
	case e.Has(sqlscan.UnlocksTables) && certain:
		l.tables = false
	case e.Has(sqlscan.LocksTables) && (r.Err == nil || e.Has(sqlscan.Conditional)):
		l.tables = true
	}
	answered := certain && e.Has(sqlscan.ReturnsLock) && (r.One || r.Zero)
	l.inStrings = l.inStrings || e.Has(sqlscan.QuotesLock)
	l.inexact = l.inexact || l.inStrings && e.Has(sqlscan.Opaque)
	for _, call := range e.Locks {
		if !answered || r.One {
			l.recordCall(call, answered)
		}
	}
	releasesAll := e.Has(sqlscan.ReleasesAllLocks) && !e.Has(sqlscan.Conditional)
	if certain && releasesAll && (!r.ResultSet || r.Peeked) {
		l.releaseNamed()
	}
}

// recordCall notes a call that has succeeded if certain is true, and may have otherwise.
func (l *locks) recordCall(call sqlscan.Lock, certain bool) {
	switch {
	case call.Release:
		if !certain || len(l.names) > 0 {
			l.mayHaveChanged()
		}
		if !slices.Contains(l.names, call.Name) {
			l.unnamed = max(0, l.unnamed-1)
		}
	case slices.Contains(l.names, call.Name):
	case call.Name != "" && len(l.names) < maxLockNames:
		l.names = append(l.names, call.Name)
		l.unconfirmed = l.unconfirmed || !certain
	default:
		l.unnamed = l.unnamed + 1
		l.inexact = l.inexact || !certain
	}
}

// surveyed notes whether an administrator has seen any lock of a session that is between transactions.
func (l *locks) surveyed(found bool) {
	if !found {
		l.releaseNamed()
	} else if !l.holdsNamed() {
		l.unnamed = 1
		l.inexact = true
	}
}

// Lock describes what a session holds. The zero value means nothing.
type Lock struct {
	Tables bool
	// Named is true if the session may hold a named lock, and Certain if it does. Name is one of them, if any is known.
	Named, Certain bool
	Name           string
}

// Lock returns the locks that the session may hold.
func (s *Session) Lock() Lock {
	l := &s.locks
	if len(l.names) > 0 {
		return Lock{Tables: l.tables, Named: true, Certain: !l.unconfirmed, Name: l.names[0]}
	}
	return Lock{Tables: l.tables, Named: l.unnamed > 0 || l.inexact, Certain: l.unnamed > 0 && !l.inexact}
}

// LockDuring returns the locks that the session may hold while a statement runs.
func (s *Session) LockDuring(e *sqlscan.Effects) Lock {
	lock := s.Lock()
	lock.Tables, lock.Named = lock.Tables || e.Has(sqlscan.LocksTables), lock.Named || s.takesLockEarly(e)
	return lock
}

// takesLockEarly reports whether a statement may take a named lock and then go on working. A lone call only waits for it.
func (s *Session) takesLockEarly(e *sqlscan.Effects) bool {
	direct := e.TakesNamedLock() && !e.Has(sqlscan.ReturnsLock)
	inDynamicSQL := e.Has(sqlscan.Opaque) && (s.locks.inStrings || e.Has(sqlscan.QuotesLock))
	return direct || inDynamicSQL || s.catalog.anyHas(e.Refs, catalog.TakesLock)
}

func (l Lock) String() string {
	switch {
	case l.Name != "":
		return fmt.Sprintf("%s '%s'", NamedLock, l.Name)
	case l.Tables:
		return string(TableLock)
	case l.Certain:
		return string(NamedLock)
	}
	return "possible " + string(NamedLock)
}
