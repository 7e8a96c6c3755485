package mariadb

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"slices"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// selectPosition reads the GTID variables. It must follow showChannels, so that a transaction that is applied
// between the two statements is not missed.
const selectPosition = "SELECT 'now' AS kind, @@global.gtid_binlog_state AS logged, @@global.gtid_slave_pos AS applied," +
	" @@global.server_id AS id, @@global.gtid_strict_mode + 0 AS strict, @@global.slave_parallel_threads AS workers"

// showChannels lists the replication channels. Unlike SHOW SLAVE STATUS, it includes named channels and heartbeats.
const showChannels = "SHOW ALL SLAVES STATUS"

// position is the result of showChannels and selectPosition.
type position struct {
	channels []flavor.Row
	serverID uint32
	strict   bool
	parallel bool
	logged   gtid.Set // gtid_binlog_state
	applied  gtid.Set // gtid_slave_pos
	received gtid.Set // the entries of Gtid_IO_Pos that are not executed
}

func positionOf(sets map[string][]flavor.Row) (p position, err error) {
	p.channels = sets["replica"]
	for _, now := range sets["now"] {
		p.serverID = uint32(flavor.Number(now["id"]))
		p.strict = flavor.Number(now["strict"]) != 0
		p.parallel = flavor.Number(now["workers"]) != 0
		p.logged, err = gtid.Parse(now["logged"])
		if err != nil {
			return p, err
		}
		p.applied, err = gtid.Parse(now["applied"])
		if err != nil {
			return p, err
		}
	}
	for _, c := range p.channels {
		set, err := gtid.Parse(c["Gtid_IO_Pos"])
		if err != nil {
			return p, err
		}
		p.received = p.received.Union(set)
	}
	// Gtid_IO_Pos begins as a copy of gtid_slave_pos, so an executed entry may never have come from the source.
	p.received = p.received.Pending(p.executed())
	return p, nil
}

// executed leaves out what a replica's log has of its source beyond the applier's position. Such a transaction is still
// being committed, or its GTID was used up by the one before: see package applied.
func (p position) executed() gtid.Set {
	set := p.known()
	if len(p.channels) == 0 {
		return set
	}
	for _, g := range p.applied.Latest() {
		if g.ServerID != p.serverID {
			all := gtid.DomainGTID{Domain: g.Domain, ServerID: g.ServerID, Number: math.MaxUint64}
			set = set.Minus(all.Through().Minus(g.Through()))
		}
	}
	return set
}

// known returns the GTIDs of the binary log together with gtid_slave_pos.
// The latter counts, because a transaction that is filtered or changes nothing leaves no GTID in
// the binary log. A position that an operator has advanced on a replica looks the same, and counts too; its data
// are then marked as unverified (see PositionTable). On a primary that variable may also have been set by a
// dump, or be left from a former source, and no replica ever gets those GTIDs. So a server without a channel omits
// the servers of which its log has no transaction.
func (p position) known() gtid.Set {
	if len(p.channels) > 0 || p.logged.IsEmpty() {
		return p.logged.Union(p.applied)
	}
	all := p.logged
	for _, g := range p.applied.State() {
		if !p.logged.Intersect(g.Through()).IsEmpty() {
			all = all.Union(g.Through())
		}
	}
	return all
}

func (p position) count(column string) (running int) {
	for _, c := range p.channels {
		if c[column] != "No" {
			running++
		}
	}
	return running
}

func (p position) receivers() int { return p.count("Replica_IO_Running") }
func (p position) appliers() int  { return p.count("Replica_SQL_Running") }

// byGTID reports whether all channels are in GTID mode.
func (p position) byGTID() bool {
	return !slices.ContainsFunc(p.channels, func(c flavor.Row) bool { return c["Using_Gtid"] == "No" })
}

// skips reports whether the applier of the first channel is set to skip its next events.
func (p position) skips() bool {
	return len(p.channels) > 0 && flavor.Number(p.channels[0]["Skip_Counter"]) > 0
}

// reordersDomains reports whether the applier is set to apply each domain independently of the others.
func (p position) reordersDomains() bool {
	return p.parallel && len(p.channels) > 0 && !slices.Contains([]string{"none", "minimal"}, p.channels[0]["Parallel_Mode"])
}

// partial reports whether the relay log of a stopped receiver may hold more than p.received shows. Gtid_IO_Pos
// is empty after a restart, is kept only in GTID mode, and names only the last server of each domain.
func (p position) partial() bool {
	if len(p.channels) == 0 || p.receivers() > 0 {
		return false
	}
	if !p.byGTID() || p.channels[0]["Gtid_IO_Pos"] == "" {
		return true
	}
	latest := p.executed().Latest()
	return slices.ContainsFunc(p.received.State(), func(g gtid.DomainGTID) bool {
		return !slices.ContainsFunc(latest, func(l gtid.DomainGTID) bool { return l.Domain == g.Domain && l.ServerID == g.ServerID })
	})
}

// committing returns the transactions that a running applier has logged but not yet committed.
func (p position) committing() (set gtid.Set) {
	if p.appliers() == 0 {
		return set
	}
	applied := map[uint32]uint64{}
	for _, g := range p.applied.Latest() {
		applied[g.Domain] = g.Number
	}
	for _, g := range p.known().Latest() {
		if g.ServerID != p.serverID {
			committed := gtid.DomainGTID{Domain: g.Domain, ServerID: g.ServerID, Number: applied[g.Domain]}
			set = set.Union(g.Through().Minus(committed.Through()))
		}
	}
	return set
}

// commitTimeout is how long readPosition waits for the applier to commit a transaction that it has logged.
const commitTimeout = 200 * time.Millisecond

// readPosition reads the position, and then gives the applier a moment to commit what it has logged. A caller
// that must see the rows asks Committing.
func readPosition(ctx context.Context, q flavor.Querier) (position, error) {
	p, err := queryPosition(ctx, q)
	if err != nil {
		return p, err
	}
	committing := p.committing().Latest()
	if reached, err := waitApplied(ctx, q, committing, commitTimeout); err != nil || !reached {
		return p, err
	}
	for _, g := range committing {
		p.applied = p.applied.Union(g.Through())
	}
	p.received = p.received.Pending(p.executed())
	return p, nil
}

func queryPosition(ctx context.Context, q flavor.Querier) (position, error) {
	sets, err := q.Sets(ctx, showChannels+"; "+selectPosition)
	if err != nil {
		return position{}, err
	}
	return positionOf(sets)
}

func waitApplied(ctx context.Context, q flavor.Querier, position []gtid.DomainGTID, timeout time.Duration) (reached bool, err error) {
	if len(position) == 0 {
		return true, nil
	}
	var result sql.NullInt64
	err = q.One(ctx, []any{&result}, "SELECT MASTER_GTID_WAIT(?, ?)", gtid.List(position), timeout.Seconds())
	return result.Valid && result.Int64 == 0, err
}

type gtids struct{}

// Executed covers every row that may be visible. Use Position to learn where an applier may resume.
func (gtids) Executed(ctx context.Context, q flavor.Querier) (gtid.Set, error) {
	p, err := readPosition(ctx, q)
	return p.known(), err
}

func (gtids) Committing(ctx context.Context, q flavor.Querier) (executed, committing gtid.Set, err error) {
	p, err := queryPosition(ctx, q)
	return p.known(), p.known().Minus(p.executed()).Union(p.committing()), err
}

// Interrupted relies on gtid_slave_pos, which is committed together with InnoDB rows, but after any other change.
func (gtids) Interrupted(ctx context.Context, q flavor.Querier) (set gtid.Set, err error) {
	p, err := queryPosition(ctx, q)
	if err != nil || len(p.channels) == 0 || p.appliers() > 0 {
		return set, err
	}
	for _, g := range p.known().Latest() {
		if g.ServerID != p.serverID && !p.applied.Has(g.Parts()) {
			set = set.Union(g.Alone())
		}
	}
	return set, nil
}

// History returns no purged set, because MariaDB has no variable for it.
func (g gtids) History(ctx context.Context, q flavor.Querier) (executed, purged gtid.Set, err error) {
	executed, err = g.Executed(ctx, q)
	return executed, purged, err
}

func (gtids) Position(ctx context.Context, q flavor.Querier) (flavor.Position, int, error) {
	p, err := readPosition(ctx, q)
	return flavor.Position{Executed: p.executed(), Received: p.received, ServerUUID: gtid.ServerIDUUID(p.serverID), Partial: p.partial()}, p.receivers(), err
}

func (gtids) WaitExecuted(ctx context.Context, q flavor.Querier, set gtid.Set, timeout time.Duration) error {
	_, err := waitApplied(ctx, q, set.Latest(), timeout)
	return err
}

func (gtids) AddExecuted(context.Context, flavor.Execer, gtid.Set) error {
	return fmt.Errorf("%w: MariaDB cannot add GTIDs to a server that has a binary log", flavor.ErrUnsupported)
}

func (gtids) CommitEmpty(context.Context, flavor.Execer, []string) error {
	return fmt.Errorf("%w: MariaDB cannot commit a GTID out of order", flavor.ErrUnsupported)
}
