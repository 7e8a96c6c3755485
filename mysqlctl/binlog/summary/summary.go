// Package summary reads a binary log as a stream and describes each transaction: its tables, kinds of change and row
// counts. It decodes no row values, and its memory use does not depend on the size of an event. Start at scanner.go.
// backup/search filters the results.
package summary

import (
	"slices"
	"time"
)

// Kind is a kind of change.
type Kind string

// The kinds of change.
const (
	Insert   Kind = "insert"
	Update   Kind = "update"
	Delete   Kind = "delete"
	Create   Kind = "create"
	Alter    Kind = "alter"
	Drop     Kind = "drop"
	Truncate Kind = "truncate"
	Rename   Kind = "rename"
	Account  Kind = "account" // users, roles and privileges
	XA       Kind = "xa"      // XA COMMIT or XA ROLLBACK of a prepared transaction
	Other    Kind = "other"
)

// DML and DDL list the kinds that change rows and definitions.
var (
	DML = []Kind{Insert, Update, Delete}
	DDL = []Kind{Create, Alter, Drop, Truncate, Rename}
)

// Transaction describes one transaction.
type Transaction struct {
	GTID    string    `json:"gtid"`
	Time    time.Time `json:"time"`  // the original commit time
	Bytes   int64     `json:"bytes"` // the size in the binary log, after compression
	Changes []Change  `json:"changes"`
	// Statement is the start of a statement other than DML, without comments and string literals.
	Statement string `json:"statement,omitempty"`
	// Flows describes the logged statements, if Scanner.Flows is set.
	Flows []Flow `json:"-"`
}

// Change is what a transaction did to one table in one way. Table is empty for a change of a whole
// schema, and Schema is empty too for a change that concerns no table.
type Change struct {
	Kind   Kind   `json:"kind"`
	Schema string `json:"schema,omitempty"`
	Table  string `json:"table,omitempty"`
	Rows   int64  `json:"rows"`
	// Uncounted means that more rows than Rows may have changed, as in a statement-format event.
	Uncounted bool `json:"uncounted,omitempty"`
	// NewName marks the name that a renamed table has afterwards.
	NewName bool `json:"new_name,omitempty"`
}

// IsDML reports whether the change is an insert, update or delete.
func (c Change) IsDML() bool { return slices.Contains(DML, c.Kind) }

// builder collects the changes of a transaction, and merges those of the same kind and table.
type builder struct {
	Transaction
	index map[Change]int
}

func (b *builder) add(c Change) {
	key := Change{Kind: c.Kind, Schema: c.Schema, Table: c.Table, NewName: c.NewName}
	i, known := b.index[key]
	if !known {
		if b.index == nil {
			b.index = map[Change]int{}
		}
		i, b.index[key] = len(b.Changes), len(b.Changes)
		b.Changes = append(b.Changes, key)
	}
	b.Changes[i].Rows += c.Rows
	b.Changes[i].Uncounted = b.Changes[i].Uncounted || c.Uncounted
}
