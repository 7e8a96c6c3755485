// This file has what depends on who acknowledges commits: a replica's mysqld, its agent, or a witness.

package status

import (
	"cmp"
	"strings"
	"time"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/raftfsm"
)

// FasterAcks returns the remedy for slow acknowledgements by mysqld, for the status and for `ha doctor`. It returns ""
// if the agents are meant to acknowledge already. encrypted is whether the servers encrypt their binary logs.
func FasterAcks(s *raftfsm.State, encrypted bool) string {
	const noAgents = "acks_by=agent does not help, because agents would store the encrypted binary log in clear: "
	const disks = "put the replicas' relay logs on disks that sync faster"
	const set = "run `ha config set acks_by=agent`: agents sync once for a group of commits, and mysqld once for each event"
	switch {
	case encrypted && (s.Flavor.NoCompression || s.Policy.CompressLog):
		return noAgents + disks
	case encrypted:
		return noAgents + "run `ha config set compress_log=true`, which needs fewer syncs, or " + disks
	case s.Policy.AcksBy == raftfsm.AcksByAgent || s.Policy.AcksBy == raftfsm.AcksByAuto:
		return ""
	case !s.AgentsCanAck():
		return "upgrade all agents to release 0.4.0 or later, then " + set
	}
	return set
}

// agentAckers counts the reachable ackers on which an agent acknowledges.
func (b *statusBuilder) agentAckers() (n int) {
	for _, a := range b.State.Ackers {
		if m, _ := b.State.Member(a.Node); b.up(a.Node) && (m.KeepsLog || b.Reports[a.Node].Report.AgentAcks) {
			n++
		}
	}
	return n
}

// sealDelay returns the flavor's delay of a failover, unless agents acknowledge on enough hosts to close the epoch.
func (b *statusBuilder) sealDelay() time.Duration {
	if b.agentAckers() >= raftfsm.Need(b.State.Ackers, b.State.K) {
		return 0
	}
	return b.State.Flavor.SealDelay()
}

// slowAcksIssue notes that acknowledgements by mysqld limit the primary's writes. The issue belongs to the primary,
// whose agent knows it as advice: an older `ha doctor` on another host would fail for an issue of the whole cluster.
func (b *statusBuilder) slowAcksIssue() {
	s, w := &b.State, b.report.AckWaits
	if w.Percent == 0 || b.agentAckers() >= s.K {
		return
	}
	unencrypted := 0
	for _, a := range s.Ackers {
		if r := b.Reports[a.Node].Report; r == nil || !r.EncryptsLogs {
			unencrypted++
		}
	}
	if next := FasterAcks(s, b.report.EncryptsLogs || unencrypted < s.K); next != "" {
		b.issue(api.Info, coded.CodeSlowSync, b.primary.Name, next,
			"acknowledgements limit writes: %s waits for them %d%% of the time, %.1f ms per wait, at %.1f commits a second",
			b.primary.Name, w.Percent, w.Mean.Seconds()*1000, w.Rate)
	}
}

// witnessPortIssue names the data hosts that cannot connect to the log of a witness whose agent reports.
func (b *statusBuilder) witnessPortIssue(witness raftfsm.Member) {
	var names []string
	var why string
	for _, m := range b.members {
		if !b.up(m.ID) || m.Maintained() {
			continue
		}
		if text := b.Reports[m.ID].Report.UnreachableLogs[witness.ID]; text != "" {
			names, why = append(names, m.Name), cmp.Or(why, text)
		}
	}
	if len(names) > 0 {
		b.issue(api.Warning, coded.CodeWitnessFailed, witness.Name,
			"allow connections from the data hosts to "+config.WithPort(witness.MySQLHost, witness.MySQLPort)+", the witness's mysql.port",
			"%s cannot connect to the log of %s, and so could not fetch the last rows from it in a failover: %s", strings.Join(names, ", "), witness.Name, why)
	}
}
