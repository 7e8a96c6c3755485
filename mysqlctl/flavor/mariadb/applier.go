package mariadb

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

type applier struct{ release }

func (applier) ApplierStatus(ctx context.Context, q flavor.Querier) (flavor.ApplierStatus, error) {
	p, err := readPosition(ctx, q)
	a := flavor.ApplierStatus{
		Received: p.received, Executed: p.executed(), Partial: p.partial(),
		Channels: len(p.channels), Running: p.appliers(), Receivers: p.receivers(), ByPosition: !p.byGTID(), Skips: p.skips(),
		ServerID: p.serverID, Logged: p.logged, Applied: p.applied,
		Parallel: p.parallel, EnforcesOrder: p.strict, ReordersDomains: p.reordersDomains(),
	}
	for _, c := range p.channels {
		if e := flavor.ReplicaStatusOf(c).SQLError; e.Number != 0 {
			a.Error = e
		}
	}
	return a, err
}

// WorkerError returns e, because MariaDB shows a worker's own error in the channel's status.
func (applier) WorkerError(_ context.Context, _ flavor.Querier, e flavor.ReplicaError) flavor.ReplicaError {
	return e
}

// idleStates are the beginnings of the states in which an applier thread has no transaction.
var idleStates = []string{"Slave has read all", "Waiting for work from SQL thread", "Waiting until MASTER_DELAY", "Waiting for room in worker"}

func (applier) Applying(ctx context.Context, q flavor.Querier) (bool, error) {
	states, err := flavor.Column[string](ctx,
		q, "SELECT COALESCE(STATE, '') FROM information_schema.PROCESSLIST WHERE COMMAND IN ('Slave_SQL', 'Slave_worker')")
	return slices.ContainsFunc(states, func(state string) bool {
		return !slices.ContainsFunc(idleStates, func(idle string) bool { return strings.HasPrefix(state, idle) })
	}), err
}

// ReplicationRun returns the ID of the applier's thread. The receiver continues a statement when it reconnects.
func (applier) ReplicationRun(ctx context.Context, q flavor.Querier) (string, error) {
	ids, err := flavor.Column[string](ctx, q, "SELECT ID FROM information_schema.PROCESSLIST WHERE COMMAND = 'Slave_SQL' ORDER BY ID")
	return strings.Join(ids, ","), err
}

// ApplyingLong reports false. It serves to keep read_only from waiting for the applier, and WriteLocally never
// turns read_only off.
func (applier) ApplyingLong(context.Context, flavor.Querier) (bool, error) { return false, nil }

// ApplierSessions returns the threads that wait for a table's lock, because STOP SLAVE would wait as long as a client
// holds it. They have changed nothing that cannot be rolled back. STOP SLAVE rolls a partly received transaction back by itself.
func (applier) ApplierSessions(ctx context.Context, q flavor.Querier, _ gtid.Set) ([]uint64, error) {
	return q.IDs(ctx, "SELECT ID FROM information_schema.PROCESSLIST WHERE COMMAND IN ('Slave_SQL', 'Slave_worker')"+
		" AND STATE IN ('Waiting for table metadata lock', 'Waiting for table level lock')")
}

// LoadFile returns "", because MariaDB's applier removes its test file itself.
func (applier) LoadFile(context.Context, flavor.Querier) (string, error) { return "", nil }

// SetDelay needs both threads to be stopped, and discards the relay log.
func (applier) SetDelay(delay time.Duration) string {
	return fmt.Sprintf("CHANGE MASTER TO MASTER_DELAY=%d", int(delay.Seconds()))
}

func (applier) SetSourceAddress(host string, port int) string {
	return fmt.Sprintf("CHANGE MASTER TO MASTER_HOST=%s, MASTER_PORT=%d", flavor.Quote(host), port)
}

// quotedPart matches the quoted name of a schema or a table.
var quotedPart = regexp.MustCompile("`(?:[^`]|``)*`")

// IgnoreTables needs both threads to be stopped. The variable has no quotes, so a name must not contain a comma.
func (applier) IgnoreTables(tables []string) string {
	names := quotedPart.ReplaceAllStringFunc(strings.Join(tables, ","), func(name string) string {
		return strings.ReplaceAll(name[1:len(name)-1], "``", "`")
	})
	return "SET GLOBAL replicate_ignore_table = " + flavor.Quote(names)
}
