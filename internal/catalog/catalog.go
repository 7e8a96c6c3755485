// Package catalog describes what a statement can do that its text does not show: through triggers, views and stored
// routines, or because a table is not transactional. Agents read it from the primary, and routers use it.
package catalog

import "time"

// Traits say what using an object can do, directly or through the objects that it uses in turn.
type Traits uint8

// The traits. Their values are part of the routers' protocol.
const (
	// LeavesState means that it can change the session: its variables, locks, temporary tables, prepared statements,
	// roles or the last value of a sequence, or its transaction in any way.
	LeavesState Traits = 1 << iota
	// TakesLock means that it can take a named lock.
	TakesLock
	// Writes means that reading or calling it can change data.
	Writes
	// Nontransactional means that a rollback may not undo what it changes.
	Nontransactional
	// ReadsInsertID means that it can read LAST_INSERT_ID().
	ReadsInsertID
	// ReadsDiagnostics means that it can read the warnings or row counts of the statement before it.
	ReadsDiagnostics
	// BindsToServer means that it depends on state which cannot be read from the session: the variables of a package, the
	// last value of a sequence, or the seed of RAND().
	BindsToServer
	// EndsTransaction means that it can run START TRANSACTION, COMMIT or ROLLBACK.
	EndsTransaction

	// Anything describes code that cannot be read.
	Anything = ReadsDiagnostics<<1 - 1
)

// Has reports whether any of the given traits is set.
func (t Traits) Has(traits Traits) bool { return t&traits != 0 }

// Object is a table, a view or a routine. A loadable function has no schema.
type Object struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
	// Routine is true for a procedure or a function.
	Routine bool `json:"routine,omitempty"`
	// OnRead applies when a statement reads or calls the object. OnWrite applies in addition when it may change it.
	OnRead  Traits `json:"on_read,omitempty"`
	OnWrite Traits `json:"on_write,omitempty"`
}

// Catalog lists every routine of a server, and those tables and views that have any trait.
type Catalog struct {
	// Epoch is the epoch in which the server is the primary. The catalog covers all transactions of earlier epochs.
	Epoch   uint64   `json:"epoch"`
	Objects []Object `json:"objects,omitempty"`
	// Missed, if positive, means that an object with traits may have come and gone unseen within that time before now.
	Missed time.Duration `json:"missed,omitempty"`
	// Err says why there is no list.
	Err string `json:"err,omitempty"`
}
