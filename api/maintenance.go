package api

import "time"

// AskMaintenance starts or ends the maintenance of a node.
type AskMaintenance struct {
	Node string `json:"node"` // the node's name or ID
	On   bool   `json:"on"`
	// For is how long the maintenance is expected to last, or 0. If it lasts longer, the status shows a warning.
	For    time.Duration `json:"for,omitempty"`
	Reason string        `json:"reason,omitempty"`
	By     string        `json:"by"`
}
