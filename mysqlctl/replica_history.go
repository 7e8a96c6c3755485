// This file computes all transactions that a MariaDB replica has applied, from its position and its source's state.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"ha/mysqlctl/external"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// ErrOwnTransactions means that a replica has transactions that its source lacks.
var ErrOwnTransactions = errors.New("this replica has transactions that its source lacks")

// ErrNamedChannels means that a server has replication channels besides the default one.
var ErrNamedChannels = errors.New("ha manages only the default replication connection")

// ErrIncompleteGTIDs means that a replica needs a [GTIDRepair].
var ErrIncompleteGTIDs = errors.New("this replica replicates by file position, or its gtid_binlog_state does not list all transactions that it has applied")

// GTIDRepair is what a replica needs before its executed GTIDs list everything that it has applied. A MariaDB
// replica lists only what it has logged itself: not the contents of the copy that it started from, and nothing
// if it does not log replicated transactions. ha would take such a replica for one that lacks data.
type GTIDRepair struct {
	// Needed reports whether [Replica.RepairGTIDs] must run after the replica has stopped.
	Needed bool
	// DropsLog reports whether the repair deletes binary logs that hold transactions.
	DropsLog bool

	statements []string
	unapplied  gtid.Set // what is logged beyond the applier's position; a running applier is just committing it
}

// PlanGTIDRepair compares this server's record of applied transactions with source. source is nil if the server
// is not a replica, or if its source does not answer.
func (s *Replica) PlanGTIDRepair(ctx context.Context, source *external.Server) (r GTIDRepair, err error) {
	fl := s.conn.flavor()
	own, err := fl.Applied(ctx, s.conn.read)
	switch {
	case err != nil || own == nil:
		return r, err
	case len(own.Channels) > 0:
		return r, fmt.Errorf("%w, and this server also has %s", ErrNamedChannels, strings.Join(own.Channels, ", "))
	}
	r.Needed = own.File != "" || !own.Logs
	if source == nil {
		return r, nil
	}
	if own.File != "" {
		own.Latest, err = source.Flavor().PositionAt(ctx, source.Querier(), own.File, own.Offset)
		if err != nil {
			return r, err
		}
	}
	there, err := source.Executed(ctx)
	if err != nil {
		return r, err
	}
	all, err := completeApplied(own, there)
	r.unapplied = loggedBeyondPosition(own, s.conn.lastInfo().UUID)
	incomplete := !own.Logged.Contains(all)
	r.Needed = r.Needed || incomplete
	r.DropsLog = (incomplete || !own.Logs) && !own.Logged.IsEmpty()
	r.statements = fl.RecordApplied(all, incomplete)
	return r, err
}

// loggedBeyondPosition returns the GTIDs of its source that the replica with the UUID self has logged but not applied.
func loggedBeyondPosition(own *flavor.Applied, self string) (set gtid.Set) {
	for _, at := range own.Latest.Latest() {
		all := gtid.DomainGTID{Domain: at.Domain, ServerID: at.ServerID, Number: math.MaxUint64}
		set = set.Union(own.Logged.Intersect(all.Through()).Minus(at.Through()))
	}
	return set.Minus(set.Only(self))
}

// completeApplied returns all transactions that a replica has applied, given those of its source.
func completeApplied(own *flavor.Applied, source gtid.Set) (gtid.Set, error) {
	all, state := own.Logged, source.State()
	for _, g := range own.Latest.Latest() {
		// A replica keeps its position in the domains of former sources for ever.
		if slices.ContainsFunc(state, func(o gtid.DomainGTID) bool { return o.Domain == g.Domain }) {
			all = all.Union(g.Through())
		}
	}
	if more := all.Beyond(source); !more.IsEmpty() {
		return all, fmt.Errorf("%w: %s", ErrOwnTransactions, more)
	}
	for _, latest := range all.Latest() {
		for _, g := range state {
			if g.Domain == latest.Domain && g.Number <= latest.Number {
				all = all.Union(g.Through())
			}
		}
	}
	return all, nil
}

// CheckGTIDs returns ErrIncompleteGTIDs if this replica of src needs a repair. It accepts a source that does not answer.
func (s *Replica) CheckGTIDs(ctx context.Context, src Source) error {
	source, err := external.Connect(ctx, src)
	if err == nil {
		defer source.Close()
		if err := source.CheckProduct(s.conn.flavor()); err != nil {
			return err
		}
	}
	r, err := s.PlanGTIDRepair(ctx, source)
	if err == nil && r.Needed {
		return ErrIncompleteGTIDs
	}
	return err
}

// RepairGTIDs makes this replica of source list all transactions that it has applied, and continue after them
// by GTID. Replication must be stopped. After an interruption it can run again.
func (s *Replica) RepairGTIDs(ctx context.Context, source *external.Server) error {
	r, err := s.PlanGTIDRepair(ctx, source)
	if err != nil {
		return err
	}
	if !r.unapplied.IsEmpty() {
		return fmt.Errorf("%w: it has logged %s without applying it", ErrOwnTransactions, r.unapplied)
	}
	return s.changeChannel(ctx, r.statements...)
}
