package raftfsm

// Cause is why an epoch was closed. Records of older releases may have only a text: read them
// with [DecodeCause].
type Cause string

// The causes. Level 2 stores the first two, level 3 all of them.
const (
	CauseCrash    Cause = "crash"    // the primary's mysqld died or hung
	CauseAnswered Cause = "answered" // it died, and returned OK for commits that no replica had

	CauseFenced          Cause = "fenced"           // the primary's agent made it read-only
	CauseDisk            Cause = "disk"             // its disk is full, read-only or stalled
	CauseUnreachable     Cause = "unreachable"      // neither the coordinator nor the replicas hear from it
	CauseAgentLost       Cause = "agent_lost"       // the coordinator does not hear from its agent
	CausePromotionFailed Cause = "promotion_failed" // the order to promote it kept failing
	CauseSwitchover      Cause = "switchover"       // an operator requested a switchover
	CauseFailover        Cause = "failover"         // an operator requested a failover
)

// crash reports whether the primary's mysqld died or hung.
func (c Cause) crash() bool { return c == CauseCrash || c == CauseAnswered }

// level returns the lowest level at which the cause may be stored. Agents of level 2 take any
// cause for a crash.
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

// revoke begins to close the current epoch.
func (d *decider) revoke(why reason) {
	c := Command{Kind: CmdRevoke, Epoch: d.s.Epoch, Why: why.text}
	if d.s.At(why.cause.level()) {
		c.Cause = why.cause
	}
	d.commit(c)
}
