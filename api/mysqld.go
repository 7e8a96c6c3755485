package api

// Actions of AskMysqld.
const (
	MysqldStop    = "stop"
	MysqldStart   = "start"
	MysqldRestart = "restart"
)

// AskMysqld asks an agent to stop, start or restart its mysqld.
type AskMysqld struct {
	Node string `json:"node"` // id
	Do   string `json:"do"`   // stop, start, restart
	ID   string `json:"id"`   // random request id
	By   string `json:"by"`   // the requester
}

// MysqldDone is the progress or result of AskMysqld.
type MysqldDone struct {
	Name    string `json:"name"` // of the node
	Do      string `json:"do"`
	Done    bool   `json:"done"`
	Doing   string `json:"doing,omitempty"`   // the current step, until done
	Primary string `json:"primary,omitempty"` // name
	// Failed is the error message, and Exit the corresponding exit code.
	Failed string `json:"failed,omitempty"`
	Exit   int    `json:"exit,omitempty"`
	// Code and Hint belong to Failed: its HA- code, and what to do.
	Code string `json:"code,omitempty"`
	Hint string `json:"hint,omitempty"`
	// Started is true once mysqld has started, even if it does not replicate or acknowledge yet.
	Started bool `json:"started,omitempty"`
	// Warnings lists risks that did not prevent the action.
	Warnings []string `json:"warnings,omitempty"`
}

// MysqldStopping notifies other agents that this node's mysqld is being stopped or restarted.
type MysqldStopping struct {
	Stopping bool `json:"stopping"`
}
