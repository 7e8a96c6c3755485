package api

// What can be asked of a mysqld.
const (
	MysqldStop    = "stop"
	MysqldStart   = "start"
	MysqldRestart = "restart"
)

// AskMysqld has an agent stop or start its mysqld.
type AskMysqld struct {
	Node string `json:"node"` // id
	Do   string `json:"do"`   // stop, start, restart
	ID   string `json:"id"`   // of the question; random
	By   string `json:"by"`   // who asks
}

// MysqldDone says how far that is.
type MysqldDone struct {
	Name    string `json:"name"` // of the node
	Do      string `json:"do"`
	Done    bool   `json:"done"`
	Doing   string `json:"doing,omitempty"`   // while it is not
	Primary string `json:"primary,omitempty"` // name
	// Failed is why it was not done; Exit is the exit code for that.
	Failed string `json:"failed,omitempty"`
	Exit   int    `json:"exit,omitempty"`
	// Code and Hint belong to Failed: its HA- code, and what to do.
	Code string `json:"code,omitempty"`
	Hint string `json:"hint,omitempty"`
	// Started means that a start has succeeded, although it may still wait for the node's duties.
	Started bool `json:"started,omitempty"`
	// Warnings are risks that did not prevent it.
	Warnings []string `json:"warnings,omitempty"`
}

// MysqldStopping tells other agents that this node's mysqld is being stopped or restarted.
type MysqldStopping struct {
	Stopping bool `json:"stopping"`
}
