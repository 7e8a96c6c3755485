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
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// sourceInterval is how often the agent checks the external source.
const sourceInterval = 10 * time.Second

// sourceProbe is the result of one check of the external source.
type sourceProbe struct {
	takesWrites bool
	closed      bool      // it is read-only, and is not itself a replica
	lacks       *gtid.Set // the transactions of this node that it lacks; nil if they could not be determined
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

// watchSource periodically checks the external source, from which the cluster is migrating, while this node is the receiver.
// If a failed cutover or an operator has left that source read-only, the application has no server to write to.
func (svc *Service) watchSource(ctx context.Context) {
	opened := "" // address of a source that was seen writable
	wasClosed := false
	watch := errantWatch{findNoOps: svc.findNoOps}
	for wait.Idle(ctx, sourceInterval) == nil {
		if svc.Node() == nil || svc.InMaintenance() {
			continue
		}
		probe := sourceProbe{lacks: &gtid.Set{}}
		if o := svc.Cluster.CachedState().External; o != nil && o.Receiver == svc.ID {
			probe = svc.probeSource(ctx, *o, opened == o.Address())
			if probe.takesWrites {
				opened = o.Address()
			}
		}
		// Require two checks in a row, because the source is briefly read-only in every cutover.
		svc.sourceClosed.Store(probe.closed && wasClosed)
		wasClosed = probe.closed
		if probe.lacks != nil {
			channel := svc.LastReport().Replica
			receiving := channel != nil && channel.IORunning
			svc.recordErrant(watch.observe(ctx, *probe.lacks, receiving))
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
	r := svc.LastReport()
	if lacks, err := missingAtSource(ctx, f, r.Executed.Minus(r.NoOps)); err == nil {
		probe.lacks = &lacks
	}
	return probe
}
