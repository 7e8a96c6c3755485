// This file finds the transactions that the receiver has and the external source lacks.

package cutover

import (
	"context"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/gtid"
)

// errantAdvice says what to do about a receiver with transactions that its source lacks.
func errantAdvice(node string) string {
	return "a client has written to this node, or the source has lost its last transactions: compare the two servers. " +
		"If another node is free of these transactions, let it replicate from the source: ha mysqld stop " + node + ". " +
		"If they changed no row, a MySQL source can commit empty transactions with their GTIDs. " +
		"Otherwise roll back the takeover on every host, and set up the replicas again from the source"
}

// errantWatch tells errant transactions from those that the source is still committing, and from those that change no row.
type errantWatch struct {
	findNoOps func(context.Context, gtid.Set) gtid.Set
	// examined are the transactions that findNoOps has been given, and noOps are its findings. It reads whole binary logs.
	examined, noOps gtid.Set
	before          gtid.Set // what the source lacked at the previous check
}

// observe takes the transactions that the source lacks now, and returns those that are errant.
func (w *errantWatch) observe(ctx context.Context, lacks gtid.Set, receiving bool) gtid.Set {
	if fresh := lacks.Minus(w.examined); !fresh.IsEmpty() {
		w.noOps = w.noOps.Union(w.findNoOps(ctx, fresh))
	}
	w.examined = lacks
	w.noOps = w.noOps.Intersect(lacks)

	lacks = lacks.Minus(w.noOps)
	lasting := lacks.Intersect(w.before)
	w.before = lacks
	if receiving {
		return lasting
	}
	// A source that has lost transactions has also lost its connections, and may reuse their GTIDs before the next check.
	return lacks
}

// findNoOps returns the transactions in set that this node has logged without changing a row, as a read of an emptied
// MEMORY table does. Those that it cannot read count as changes.
func (svc *Service) findNoOps(ctx context.Context, set gtid.Set) gtid.Set {
	n := svc.Node()
	if n == nil || n.Admin == nil || set.IsEmpty() {
		return gtid.Set{}
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	noOps, err := n.Admin.Binlogs.NoOps(ctx, set)
	if err != nil {
		svc.Log.Debug("cannot tell whether errant transactions have changed rows", "err", err)
	}
	return noOps
}

// recordErrant publishes the errant transactions. It also suspects the data, because their rows stay different if the
// source later uses the same GTIDs.
func (svc *Service) recordErrant(errant gtid.Set) {
	if !errant.IsEmpty() {
		const why = "it has had transactions that the source lacked"
		if err := datadir.Suspect(svc.Config.MySQL.DataDir, why, time.Now()); err != nil {
			svc.Log.Warn("cannot record that the data are to be compared", "why", why, "err", err)
		}
	}
	svc.errant.Store(&errant)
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
