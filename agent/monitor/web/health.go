package web

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"
)

// The roles of a node, as reported to load balancers.
const (
	RolePrimary = "primary"
	RoleReplica = "replica"
	RoleWitness = "witness"
	RoleNone    = "none"
)

// Node is the state of the local node, as health checks report it.
type Node struct {
	Name string
	Role string
	// Running is true if mysqld responds.
	Running bool
	// Replicates is true if the source is the primary and both replication threads are running.
	Replicates bool
	Lag        time.Duration
	// LagLimit is the maximum replication lag for a health check that does not specify its own limit.
	LagLimit time.Duration
	// Away is true during maintenance, a rebuild or removal, and for a replica whose rows differ from the others'.
	Away bool
}

// MarshalJSON encodes the body of a health check response: the node's name, role, state and lag.
func (n Node) MarshalJSON() ([]byte, error) {
	out := struct {
		Name  string   `json:"name"`
		Role  string   `json:"role"`
		State string   `json:"state"`
		Lag   *float64 `json:"lag_seconds,omitempty"`
	}{Name: n.Name, Role: n.Role, State: "running"}
	switch {
	case n.Role == RoleWitness:
		out.State = "no mysqld"
	case !n.Running:
		out.State = "down"
	}
	if n.Role == RoleReplica && n.Replicates {
		lag := n.Lag.Seconds()
		out.Lag = &lag
	}
	return json.Marshal(out)
}

// Primary reports whether the node accepts writes.
func (n Node) Primary() bool { return n.Role == RolePrimary && n.Running }

// Replica reports whether the node can serve reads with at most the given lag; 0 means LagLimit.
func (n Node) Replica(lag time.Duration) bool {
	if lag == 0 {
		lag = n.LagLimit
	}
	return n.Role == RoleReplica && n.Running && n.Replicates && !n.Away && n.Lag <= lag
}

// checks are the health checks for load balancers, over HTTP or agent-check.
var checks = map[string]func(n Node, lag time.Duration) bool{
	"primary": func(n Node, _ time.Duration) bool { return n.Primary() },
	"replica": Node.Replica,
	"ready":   func(n Node, lag time.Duration) bool { return n.Primary() || n.Replica(lag) },
}

// Healthy reports whether mysqld responds, or the node has no mysqld.
func (n Node) Healthy() bool { return n.Running || n.Role == RoleWitness }

// ParseLag parses a duration such as 5s or 500ms, or a number of seconds.
func ParseLag(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	if seconds, err := strconv.ParseFloat(text, 64); err == nil {
		text = strconv.FormatFloat(seconds, 'f', -1, 64) + "s"
	}
	lag, err := time.ParseDuration(text)
	if err != nil || lag < 0 {
		return 0, fmt.Errorf("invalid lag %q: use a duration such as 5s", text)
	}
	return lag, nil
}
