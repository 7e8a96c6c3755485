package raftfsm

// Cause is why an epoch was closed. Records of older releases may have only a text: read them
// with [DecodeCause].
type Cause string

// The causes. Feature level 2 stores only CauseCrash and CauseAnswered; level 3 stores all causes.
const (
	CauseCrash    Cause = "crash"    // the primary's mysqld died or hung
	CauseAnswered Cause = "answered" // mysqld died after returning OK for commits that no replica had

	CauseFenced          Cause = "fenced"           // the primary's agent made it read-only
	CauseDisk            Cause = "disk"             // the primary's disk is full, read-only or stalled
	CauseUnreachable     Cause = "unreachable"      // neither the coordinator nor the replicas can reach the primary
	CauseAgentLost       Cause = "agent_lost"       // the primary's agent has stopped reporting
	CausePromotionFailed Cause = "promotion_failed" // the order to promote the primary kept failing
	CauseSwitchover      Cause = "switchover"       // an operator requested a switchover
	CauseFailover        Cause = "failover"         // an operator requested a failover
)

// crash reports whether the primary's mysqld died or hung.
func (c Cause) crash() bool { return c == CauseCrash || c == CauseAnswered }

// level returns the lowest feature level at which the cause may be stored. Causes other than a crash need
// level 3, because agents of level 2 would mistake them for a crash.
func (c Cause) level() int {
	switch {
	case c == "":
		return levelFirst
	case c.crash():
		return levelCodes
	}
	return levelTyped
}

// reason is a cause and its description. The zero value means that there is no reason.
type reason struct {
	cause Cause
	text  string
}
