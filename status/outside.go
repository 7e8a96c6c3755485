package status

import (
	"cmp"

	"ha/api"
	"ha/coded"
	"ha/raftfsm"
)

// receives tells whether what an outside source writes arrives and is applied.
func (b *statusBuilder) receives() bool {
	if b.outside == nil || b.report == nil {
		return false
	}
	c := b.report.Replica
	return b.report.Mysqld == raftfsm.MysqldRunning && Replicates(c) && c.SourceHost == b.outside.Host && c.SourcePort == b.outside.Port
}

func (b *statusBuilder) follows() *api.Follows {
	f := &api.Follows{Address: b.outside.Address(), Receiver: b.primary.Name}
	switch {
	case b.report == nil:
		f.Why = "nothing is heard of " + b.primary.Name
	case b.receives():
		lag := b.report.Replica.Lag.Seconds()
		f.LagSeconds = &lag
	case b.report.Replica != nil:
		f.Why = cmp.Or(b.report.Replica.IOError, b.report.Replica.SQLError, "it is being connected")
	default:
		f.Why = cmp.Or(b.report.MysqldErr, "it is being connected")
	}
	return f
}

func (b *statusBuilder) outsideIssues() {
	f := b.st.Follows
	b.issue(api.Info, coded.CodeFollows, "", "when it has caught up: ha cutover",
		"all nodes are read-only and follow %s, which takes the writes", f.Address)
	if f.LagSeconds == nil {
		b.issue(api.Critical, coded.CodeNotReceived, f.Receiver, "see whether the source runs and "+f.Receiver+" reaches it", "%s does not receive from %s: %s", f.Receiver, f.Address, f.Why)
	}
}
