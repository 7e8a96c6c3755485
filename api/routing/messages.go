// Package routing is the protocol between routers and agents. A router keeps one connection to every agent, on which
// both sides send lines of JSON. No message contains a password or changes the cluster. Its two ends are in router/link
// and agent/routers.
package routing

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"ha/api"
	"ha/internal/catalog"
	"ha/raftfsm"
)

// Protocol is the version of these messages. Release 0.3.0 sends none, and knows nothing of commits, catalogs and the
// wait for locks.
const Protocol = 1

// FromRouter is a message to an agent. An empty message is a heartbeat.
type FromRouter struct {
	// Protocol is in the first message.
	Protocol int `json:"protocol,omitempty"`
	// Status is in the first message, and is sent again when it changes.
	Status *api.RouterStatus `json:"status,omitempty"`
	// MaxLag, in the first message, is the lag limit for [Server.Readable].
	MaxLag time.Duration `json:"max_lag,omitempty"`
	// Done is the ID of a [Step] that the router has finished.
	Done   uint64        `json:"done,omitempty"`
	Survey SurveyRequest `json:"survey,omitzero"`
	// Refreshed is the last [FromAgent.Refresh] that the status is newer than.
	Refreshed uint64     `json:"refreshed,omitempty"`
	Questions []Question `json:"questions,omitempty"`
}

// FromAgent is a message to a router. An empty message is a heartbeat.
type FromAgent struct {
	// View is sent when it changes.
	View *View `json:"view,omitempty"`
	// Step is never sent before a View that knows of its switchover.
	Step    *Step    `json:"step,omitempty"`
	Survey  *Survey  `json:"survey,omitempty"`
	Answers []Answer `json:"answers,omitempty"`
	// Refresh asks for the current status. It increases with each request.
	Refresh uint64 `json:"refresh,omitempty"`
	// Executed is a set of GTIDs that the primary of [View.Writable] has executed. It is sent about once a second.
	Executed string `json:"executed,omitempty"`
	// Catalog comes from the primary's agent, after a View: at first, after a promotion, and when it changes.
	Catalog *Catalog `json:"catalog,omitempty"`
}

// CatalogInterval is how often agents check whether the catalog has changed.
const CatalogInterval = time.Second

// Catalog is the catalog of the agent's mysqld.
type Catalog struct {
	catalog.Catalog
	// Vanished, if positive, is the time since the agent first noticed the newest object with traits that is gone again.
	// A router that has had no catalogs for that long has missed the object.
	Vanished time.Duration `json:"vanished,omitempty"`
}

// View is what one agent knows.
type View struct {
	Protocol int            `json:"protocol,omitempty"`
	Node     raftfsm.NodeID `json:"node"`
	// Lost lists the nodes that `ha recover` has given up.
	Lost    []raftfsm.NodeID `json:"lost,omitempty"`
	Cluster Cluster          `json:"cluster"`
	// Writable is the epoch in which the agent's mysqld accepts writes, or 0. It may be ahead of Cluster.
	Writable uint64 `json:"writable,omitempty"`
	// Demoted is true if the agent's mysqld accepts no writes. An agent that is starting sets neither field.
	Demoted bool `json:"demoted,omitempty"`
	// Server is the agent's mysqld. It is nil while the agent is starting.
	Server *Server `json:"server,omitempty"`
	// PrimaryTrust is for routers that do not reach the agent of Cluster.Primary.
	PrimaryTrust Trust `json:"primary_trust,omitzero"`
	// Addresses has the IP addresses of the members' host names, for routers that get no answer from DNS.
	Addresses map[string]netip.Addr `json:"addresses,omitempty"`
}

// Cluster is the part of an agent's copy of the replicated state that routers need. See [raftfsm.State].
type Cluster struct {
	ID      string         `json:"id"`
	Index   uint64         `json:"index"` // State.AuthIndex
	Version uint64         `json:"version"`
	Epoch   uint64         `json:"epoch"`
	Phase   raftfsm.Phase  `json:"phase"`
	Primary raftfsm.NodeID `json:"primary"`
	Why     string         `json:"why,omitempty"`
	// Planned is the index of the pending request for a switchover or hand-back, or 0.
	Planned uint64 `json:"planned,omitempty"`
	// Target is the member that the pending switchover is to promote.
	Target raftfsm.NodeID `json:"target,omitempty"`
	// External is the address of the external source that the cluster follows.
	External string   `json:"external,omitempty"`
	Members  []Member `json:"members"`
	// Replaces lists the lost clusters whose routers are to follow this one.
	Replaces []string `json:"replaces,omitempty"`
	// Copy is true if the cluster was restored from another's backup and does not replace it.
	Copy bool `json:"copy,omitempty"`
}

// After reports whether c is a later state than o. The index comes first, because it also grows at a recovery.
func (c Cluster) After(o Cluster) bool {
	return cmp.Or(cmp.Compare(c.Index, o.Index), cmp.Compare(c.Version, o.Version)) > 0
}

// Member is a node of the cluster.
type Member struct {
	ID    raftfsm.NodeID `json:"id"`
	Name  string         `json:"name"`
	Agent string         `json:"agent"`           // host:port
	MySQL string         `json:"mysql,omitempty"` // host:port; empty for a witness
}

// Server is what an agent knows about its own mysqld.
type Server struct {
	// Readable is true for a replica that is fit for reads within the router's lag limit.
	Readable bool  `json:"readable,omitempty"`
	Trust    Trust `json:"trust,omitzero"`
}

// Trust says how to verify a mysqld's certificate. The zero value means that this is not known yet.
type Trust struct {
	CA    string `json:"ca,omitempty"`    // PEM
	Named bool   `json:"named,omitempty"` // the certificate names the server's host
	Why   string `json:"why,omitempty"`   // why the server cannot be verified
}

// Step is the coordinator's request to wait for locks, to prepare for a switchover, or to hold transactions back.
type Step struct {
	ID      uint64        `json:"id"`
	Request uint64        `json:"request"` // see Cluster.Planned
	Epoch   uint64        `json:"epoch"`   // the epoch that is to end
	Locks   bool          `json:"locks,omitempty"`
	Hold    bool          `json:"hold,omitempty"`
	Within  time.Duration `json:"within"` // how long the coordinator waits
}

// SurveyRequest asks for a [Survey]. The zero value asks for nothing.
type SurveyRequest struct {
	ID uint64 `json:"id"` // increases with each request
	// Sessions lists connection IDs. It is empty for all sessions.
	Sessions []uint32 `json:"sessions,omitempty"`
}

// maxListed keeps a request within the size limit of a message.
const maxListed = 2000

// Add extends r so that its answer also answers a later request.
func (r *SurveyRequest) Add(later SurveyRequest) {
	all := r.ID != 0 && len(r.Sessions) == 0 || len(later.Sessions) == 0
	r.ID, r.Sessions = later.ID, slices.Concat(r.Sessions, later.Sessions)
	if all || len(r.Sessions) > maxListed {
		r.Sessions = nil
	}
}

// Survey lists, by connection ID, the state that sessions cannot see themselves. It answers all requests up to ID.
type Survey struct {
	ID        uint64              `json:"id"`
	Locks     []uint32            `json:"locks,omitempty"`
	Variables map[uint32][]string `json:"variables,omitempty"`
	Err       string              `json:"err,omitempty"`
}
