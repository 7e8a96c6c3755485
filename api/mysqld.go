package api

// Actions of AskMysqld.
const (
	MysqldStop    = "stop"
	MysqldStart   = "start"
	MysqldRestart = "restart"
)

// AskMysqld asks an agent to stop, start or restart its mysqld.
type AskMysqld struct {
	Node string `json:"node"` // the node's ID
	Do   string `json:"do"`   // stop, start, restart
	ID   string `json:"id"`   // random request id
	By   string `json:"by"`   // who made the request
	// Process is set by a rolling restart, to the [NextStart.Process] that is to be replaced.
	Process string `json:"process,omitempty"`
}

// MysqldDone is the progress or result of AskMysqld.
type MysqldDone struct {
	Name    string `json:"name"` // the node's name
	Do      string `json:"do"`
	Done    bool   `json:"done"`
	Doing   string `json:"doing,omitempty"`   // the current step; empty once Done is true
	Primary string `json:"primary,omitempty"` // the name of the current primary
	// Failed is the error message, and Exit the corresponding exit code.
	Failed string `json:"failed,omitempty"`
	Exit   int    `json:"exit,omitempty"`
	// Code is the HA- code of the error in Failed, and Hint says what to do about it.
	Code string `json:"code,omitempty"`
	Hint string `json:"hint,omitempty"`
	// Started is true once mysqld has started, even if it does not replicate or acknowledge yet.
	Started bool `json:"started,omitempty"`
	// Sessions is added by the command if the node was the primary and there are routers.
	Sessions *SessionReport `json:"sessions,omitempty"`
	// Warnings lists risks that did not prevent the action.
	Warnings []string `json:"warnings,omitempty"`
}

// MysqldStopping notifies other agents that this node's mysqld is being stopped or restarted.
type MysqldStopping struct {
	Stopping bool `json:"stopping"`
}
