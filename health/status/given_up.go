// This file replaces the advice to start a host that `ha recover` has declared lost.

package status

import (
	"slices"

	"ha/internal/coded"
	"ha/raftfsm"
)

// awaitsLossConsent reports whether the primary was given up, and only an operator can have it replaced.
func (b *statusBuilder) awaitsLossConsent() bool {
	return b.external == nil && b.State.Request == nil && slices.Contains(b.GivenUp, b.State.Primary)
}

// afterRecovery returns the advice for an issue that a given-up host causes, or none. m is the node, if any.
func (b *statusBuilder) afterRecovery(code string, m raftfsm.Member) advice {
	switch {
	case slices.Contains(b.GivenUp, m.ID):
		return advice{text: "keep " + m.Name + " off: `ha recover` declared it lost, and it is removed once the cluster has a primary"}
	case code == coded.CodeAsync && slices.ContainsFunc(b.members, func(o raftfsm.Member) bool { return slices.Contains(b.GivenUp, o.ID) }):
		return advice{text: "add a new host with a mysqld, unless a replica has survived"}
	case code != coded.CodeNoPrimary && code != coded.CodeCannotClose && code != coded.CodeRequest:
	case b.awaitsLossConsent():
		return advice{text: "`ha failover --allow-data-loss` continues without the rows that only the lost hosts have"}
	case slices.Contains(b.GivenUp, b.State.Primary):
		return waitAdvice("wait: a survivor is being promoted; if this persists, see the survivors' issues")
	}
	return advice{}
}
