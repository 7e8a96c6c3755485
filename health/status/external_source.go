package status

import (
	"cmp"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// receives reports whether the cluster receives and applies the external source's transactions.
func (b *statusBuilder) receives() bool {
	if b.external == nil || b.report == nil {
		return false
	}
	c := b.report.Replica
	return b.report.Mysqld == raftfsm.MysqldRunning && Replicates(c) && c.SourceHost == b.external.Host && c.SourcePort == b.external.Port
}

func (b *statusBuilder) follows() *api.Follows {
	f := &api.Follows{Address: b.external.Address(), Receiver: b.primary.Name}
	switch {
	case b.report == nil:
		f.Why = "no report from " + b.primary.Name
	case b.receives():
		lag := b.report.Replica.Lag.Seconds()
		f.LagSeconds = &lag
	case b.report.Replica != nil:
		f.Why = cmp.Or(b.report.Replica.IOError, b.report.Replica.SQLError, "it is connecting")
	default:
		f.Why = cmp.Or(b.report.MysqldErr, "it is connecting")
	}
	return f
}

func (b *statusBuilder) externalSourceIssues() {
	f := b.st.Follows
	b.issue(api.Info, coded.CodeFollows, "", "when the cluster has caught up with the source, run: ha cutover",
		"all nodes are read-only and replicate from %s, which accepts the writes", f.Address)
	if f.LagSeconds == nil {
		next := "check that the source is running and that " + f.Receiver + " can reach it"
		if r := b.report; r != nil && r.Replica != nil && r.Replica.SQLError != "" {
			next = "repair the cause of the error on " + f.Receiver + ", and do not skip the transaction; its agent restarts replication"
		}
		b.issue(api.Critical, coded.CodeNotReceived, f.Receiver, next,
			"%s is not receiving transactions from the external source %s: %s", f.Receiver, f.Address, f.Why)
	}
}
