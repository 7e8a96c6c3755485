package api

// Verdict is the summary of a status: whether clients can write, and what would happen if the primary failed.
// The command line, the status page, metrics and notifications all display it instead of computing their own.
type Verdict struct {
	Writes Writes `json:"writes"`
	// Cause is the reason why writes wait or fail although the primary is not read-only.
	Cause *Issue `json:"cause,omitempty"`
	// MysqldDies and HostDies describe what would happen if the primary's mysqld or its whole host failed
	// now. They are absent while there is no primary.
	MysqldDies *Outlook `json:"mysqld_dies,omitempty"`
	HostDies   *Outlook `json:"host_dies,omitempty"`
	// Zones describes what would happen if a zone were lost now. It is absent if no member has a zone.
	Zones []ZoneOutlook `json:"zones,omitempty"`
	// Summary describes in one sentence what would happen if the primary's host failed.
	Summary string `json:"summary,omitempty"`
	// OnlyBackups is true if the health is degraded only because of the backups or the archive.
	OnlyBackups bool `json:"only_backups,omitempty"`
	// Blocked is true if there is no primary and automatic failover cannot proceed.
	Blocked bool `json:"blocked,omitempty"`
	// NeedsAction is true if there is no primary and the operator has to act, because waiting will not help.
	NeedsAction bool `json:"needs_action,omitempty"`
	// Reason explains why the primary is being replaced. It is set only while the epoch is being closed.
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

// Outlook predicts which node would take over if the primary failed, or explains why no node would.
type Outlook struct {
	// Next lists the candidates for promotion. The one that has received the most transactions would take over.
	Next  []string `json:"next,omitempty"`
	After float64  `json:"after_seconds"`
	// Restart is true if the failed mysqld would be restarted and remain the primary. A node in Next would take
	// over instead only if it had every row.
	Restart bool   `json:"restart,omitempty"`
	Not     string `json:"not,omitempty"` // why no node would take over
	Do      string `json:"do,omitempty"`  // what the operator can do to make a takeover possible
	// LastResort names unfit nodes that a failover would promote because there is no other candidate.
	LastResort []string `json:"last_resort,omitempty"`
}
