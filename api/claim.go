package api

// Claim is a statement about a cluster. The health is ok only if all claims that apply to it are true.
type Claim struct {
	Name  ClaimName `json:"name"`
	Truth Truth     `json:"truth"`
	// AgeMS is the age of the oldest report that the claim rests on.
	AgeMS int64 `json:"age_ms"`
	// Why is the first reason why the claim is false or unknown.
	Why string `json:"why,omitempty"`
}

// ClaimName identifies a claim.
type ClaimName string

// The claims.
const (
	ClaimCommits   ClaimName = "commits"   // clients can commit
	ClaimProtected ClaimName = "protected" // commits wait for the replicas that the policy requires, and for no others
	ClaimReplicas  ClaimName = "replicas"  // every member works, and every replica advances
	ClaimFailover  ClaimName = "failover"  // a failover would finish within seconds if the primary's host were lost
	ClaimBackups   ClaimName = "backups"   // the backups can restore the present
)

// Truth is whether a claim holds.
type Truth string

// The values of Truth.
const (
	True    Truth = "true"
	False   Truth = "false"
	Unknown Truth = "unknown" // the evidence is missing or too old
)
