package api

// Verdict is the summary of a status: whether clients can write, and what would happen if the primary failed.
// The command line, the status page, metrics and notifications all display it instead of computing their own.
type Verdict struct {
	Writes Writes `json:"writes"`
	// Cause is the issue that makes writes wait or fail on a writable server.
	Cause *Issue `json:"cause,omitempty"`
	// MysqldDies and HostDies describe what would happen if the primary's mysqld or its whole host failed
	// now. They are absent while there is no primary.
	MysqldDies *Outlook `json:"mysqld_dies,omitempty"`
	HostDies   *Outlook `json:"host_dies,omitempty"`
	// Summary is HostDies as a sentence.
	Summary string `json:"summary,omitempty"`
	// Blocked is true if there is no primary, and none will be chosen without an operator.
	Blocked bool `json:"blocked,omitempty"`
	// NeedsAction is true if there is no primary and the operator has to act, because waiting will not help.
	NeedsAction bool `json:"needs_action,omitempty"`
	// Reason is why the primary is being replaced, while its epoch is being closed.
	Reason string `json:"reason,omitempty"`
}

// Writes describes whether clients can write.
type Writes string

// The values of Writes.
const (
	WritesYes       Writes = "yes"
	WritesWait      Writes = "waiting"   // commits wait for acknowledgements
	WritesDoubtful  Writes = "doubtful"  // the primary is writable, but clients may not get through
	WritesEnding    Writes = "ending"    // there is no quorum, so writes stop when the primary's lease expires
	WritesUnknown   Writes = "unknown"   // the agent that answers reaches neither a majority nor the primary
	WritesElsewhere Writes = "elsewhere" // the external source accepts the writes
	WritesNo        Writes = "no"
)

// Outlook describes which node would take over, or why none would.
type Outlook struct {
	// Next lists the candidates for promotion. The one that has received the most transactions would take over.
	Next  []string `json:"next,omitempty"`
	After float64  `json:"after_seconds"`
	// Restart is true if the primary's own mysqld would be started again and keep the role, unless
	// one of Next has every row.
	Restart bool   `json:"restart,omitempty"`
	Not     string `json:"not,omitempty"` // why no node would take over
	Do      string `json:"do,omitempty"`  // what the operator can do to make a takeover possible
	// LastResort, set together with Not, names unfit nodes that would be promoted anyway.
	LastResort []string `json:"last_resort,omitempty"`
}
