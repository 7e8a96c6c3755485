package api

import "time"

// AskMaintenance gives a node to a person, or ends that.
type AskMaintenance struct {
	Node string `json:"node"` // name or id
	On   bool   `json:"on"`
	// For is how long it is to take; 0: not said. When it is over there is a warning, and
	// nothing else happens.
	For    time.Duration `json:"for,omitempty"`
	Reason string        `json:"reason,omitempty"`
	By     string        `json:"by"`
}
