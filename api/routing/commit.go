package routing

import "time"

// Question asks the primary's agent about a commit.
type Question struct {
	ID uint64 `json:"id"`
	Commit
}

// Answer answers the [Question] with the same ID. Answers come in any order.
type Answer struct {
	ID uint64 `json:"id"`
	Outcome
}

// Commit describes a COMMIT, or a write in autocommit, that was sent to a primary and never answered.
type Commit struct {
	// Server is the name of the member that it was sent to, and Epoch the latest epoch that the router knew then.
	Server string `json:"server"`
	Epoch  uint64 `json:"epoch"`
	// Connection is the session's connection ID there. The connection was opened at least Age ago.
	Connection uint32        `json:"connection"`
	Age        time.Duration `json:"age"`
	// Last is the last GTID that the server has reported to this connection. After is the one with the highest number that
	// it has reported to any connection of the router in Epoch, before the commit was sent. Either may be empty.
	Last  string `json:"last,omitempty"`
	After string `json:"after,omitempty"`
	// Before is a GTID set that the server had logged in Epoch before the commit was sent. It may be empty.
	Before string `json:"before,omitempty"`
}

// Outcome is what is proven about a [Commit]. At most one of its flags is set.
type Outcome struct {
	// Committed means that the primary has the transaction, as safely as one that it has confirmed itself.
	Committed bool `json:"committed,omitempty"`
	// RolledBack means that the primary does not have the transaction, and that no primary ever will.
	RolledBack bool `json:"rolled_back,omitempty"`
	// GTID is that of a committed transaction.
	GTID string `json:"gtid,omitempty"`
	// Why says what is missing for a proof.
	Why string `json:"why,omitempty"`
}
