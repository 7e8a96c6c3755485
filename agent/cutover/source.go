// This file watches the external source for what the replication channel does not show: that it was left read-only, so
// that no server accepts writes, and that it lacks transactions of the receiver.

package cutover

import (
	"context"
	"time"

	"ha/api/local"
	"ha/health/verify"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/external"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// sourceInterval is how often the agent checks the external source.
const sourceInterval = 10 * time.Second

// sourceProbe is the result of one check of the external source.
type sourceProbe struct {
	takesWrites bool
	closed      bool      // it is read-only, and is not itself a replica
	errant      *gtid.Set // the transactions of this node that it lacks; nil if they could not be determined
}

// Problems reports what watchSource has found.
func (svc *Service) Problems() []raftfsm.Problem {
	var problems []raftfsm.Problem
	if svc.sourceClosed.Load() {
		const text = "the external source is read-only, and so is the cluster: no server accepts writes"
		problems = append(problems, raftfsm.Problem{Code: coded.CodeSourceClosed, Text: text})
	}
	if errant := svc.errant.Load(); errant != nil && !errant.IsEmpty() {
		text := "it has transactions that the external source lacks, so a cutover would be refused: " + errant.String()
		problems = append(problems, raftfsm.Problem{Code: coded.CodeErrant, Text: text, Next: errantAdvice(svc.Config.Name)})
	}
	return problems
}

// errantAdvice says what to do about a receiver with transactions that its source lacks.
func errantAdvice(node string) string {
	return "a client has written to this node, or the source has lost its last transactions: compare the two servers. " +
		"If another node is free of these transactions, let it replicate from the source: ha mysqld stop " + node + ". " +
		"Otherwise roll back the takeover on every host, and set up the replicas again from the source"
}

// watchSource periodically checks the external source, from which the cluster is migrating, while this node is the receiver.
// If a failed cutover or an operator has left that source read-only, the application has no server to write to.
func (svc *Service) watchSource(ctx context.Context) {
	opened := "" // address of a source that was seen writable
	wasClosed := false
	for wait.Idle(ctx, sourceInterval) == nil {
		if svc.Node() == nil || svc.InMaintenance() {
			continue
		}
		probe := sourceProbe{errant: &gtid.Set{}}
		if o := svc.Cluster.CachedState().External; o != nil && o.Receiver == svc.ID {
			probe = svc.probeSource(ctx, *o, opened == o.Address())
			if probe.takesWrites {
				opened = o.Address()
			}
		}
		// Require two checks in a row, because the source is briefly read-only in every cutover.
		svc.sourceClosed.Store(probe.closed && wasClosed)
		wasClosed = probe.closed
		if probe.errant != nil {
			svc.errant.Store(probe.errant)
		}
	}
}

// probeSource checks the external source. If the account lacks the privilege to find out whether a read-only source
// is a replica, closed equals wasOpen, which tells whether the source was writable earlier.
func (svc *Service) probeSource(ctx context.Context, o raftfsm.ExternalSource, wasOpen bool) sourceProbe {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	var probe sourceProbe
	f, err := verify.ConnectExternal(ctx, &o, o.User, o.Password)
	if err != nil {
		return probe // HA-NOT-RECEIVED reports an unreachable source
	}
	defer f.Close()
	readOnly, err := f.IsReadOnly(ctx)
	if err != nil {
		return probe
	}
	probe.takesWrites = !readOnly
	if readOnly {
		probe.closed = wasOpen
		if sources, err := f.Sources(ctx); err == nil {
			probe.closed = len(sources) == 0
		}
	}
	if errant, err := svc.errantTransactions(ctx, f); err == nil {
		probe.errant = &errant
	}
	return probe
}

// errantTransactions returns the transactions that this node has and the external source lacks.
func (svc *Service) errantTransactions(ctx context.Context, f *external.Server) (gtid.Set, error) {
	r := svc.LastReport()
	return missingAtSource(ctx, f, r.Executed.Minus(r.NoOps))
}

// sourceBehind is how long to wait for the source to commit transactions that its replica already has.
// A source sends each transaction before it commits it.
const sourceBehind = time.Second

// missingAtSource returns the GTIDs in set that the source has not executed.
func missingAtSource(ctx context.Context, f interface {
	Executed(ctx context.Context) (gtid.Set, error)
}, set gtid.Set) (gtid.Set, error) {
	for end := time.Now().Add(sourceBehind); ; {
		there, err := f.Executed(ctx)
		own := set.Beyond(there)
		if err != nil || own.IsEmpty() || time.Now().After(end) {
			return own, err
		}
		if err := wait.For(ctx, pollInterval); err != nil {
			return own, err
		}
	}
}
