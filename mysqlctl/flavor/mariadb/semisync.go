package mariadb

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

const (
	// ackTimeout is how many milliseconds a commit waits before the server falls back to asynchronous replication.
	ackTimeout = "4294967295000"
	// killTimeout names how many seconds a semi-sync receiver that stops may spend on ending its session on the
	// source. A seal takes that long if the source is silent. 1 is the lowest value that limits the time.
	killTimeout = "rpl_semi_sync_slave_kill_conn_timeout"
	// switchPause is the least time between turning the source side off and on again. If it is turned on sooner,
	// the old listener thread closes the new one's pipe, and the next attempt to turn it off hangs.
	switchPause = 300 * time.Millisecond

	sourcePrefix = "rpl_semi_sync_master_"
	// showStatus reads status variables. Any other form reads them all, and then blocks while a CREATE USER waits
	// for its acknowledgement.
	showStatus = "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync%'; SHOW GLOBAL STATUS LIKE 'Uptime'"
)

// readSets is [flavor.Querier.Sets] for a query that includes showStatus. It prepares the result for [flavor.Globals].
func readSets(ctx context.Context, q flavor.Querier, query string) (map[string][]flavor.Row, error) {
	sets, err := q.Sets(ctx, query)
	if err != nil {
		return nil, err
	}
	sets["replica"] = slices.DeleteFunc(sets["replica"], func(r flavor.Row) bool {
		name, isStatus := r["Variable_name"]
		if isStatus {
			sets["global"] = append(sets["global"], flavor.Row{"name": name, "value": r["Value"]})
		}
		return isStatus
	})
	return sets, nil
}

type semiSync struct {
	release
	dumps     *dumpThreads
	turnedOff *atomic.Pointer[time.Time]
}

func sourceStatus(globals map[string]string) flavor.SourceStatus {
	number := func(name string) int64 { return flavor.Number(globals[sourcePrefix+name]) }
	return flavor.SourceStatus{
		Plugin:       true,
		Enabled:      flavor.IsOn(globals[sourcePrefix+"enabled"]),
		On:           flavor.IsOn(globals[sourcePrefix+"status"]),
		WaitForCount: 1,
		Clients:      int(number("clients")),
		NoTx:         number("no_tx"),
		YesTx:        number("yes_tx"),
		WaitSessions: int(number("wait_sessions")),
		Waits:        number("tx_waits"),
		Waited:       time.Duration(number("tx_wait_time")) * time.Microsecond,
		Lenient:      len(lenient(globals)) > 0,
	}
}

// lenient returns an assignment for each setting that would let a commit return or become visible without an
// acknowledgement.
func lenient(globals map[string]string) (assignments []string) {
	for _, want := range [][2]string{{"wait_point", "AFTER_SYNC"}, {"timeout", ackTimeout}, {"wait_no_slave", "ON"}} {
		if !strings.EqualFold(globals[sourcePrefix+want[0]], want[1]) {
			assignments = append(assignments, "GLOBAL "+sourcePrefix+want[0]+" = "+want[1])
		}
	}
	return assignments
}

func (s semiSync) globals(ctx context.Context, q flavor.Querier) (map[string]string, error) {
	sets, err := readSets(ctx, q, s.selectVariables()+"; "+showStatus)
	return flavor.Globals(sets, s.variables), err
}

func (s semiSync) SourceStatus(ctx context.Context, q flavor.Querier) (flavor.SourceStatus, error) {
	globals, err := s.globals(ctx, q)
	return sourceStatus(globals), err
}

func (s semiSync) RequireAcks(ctx context.Context, q flavor.Querier, exec flavor.Execer, k int) error {
	if k > 1 {
		return fmt.Errorf("%w: MariaDB waits for one acknowledgement only", flavor.ErrUnsupported)
	}
	globals, err := s.globals(ctx, q)
	if err != nil {
		return err
	}
	enabled, set := sourceStatus(globals).Enabled, lenient(globals)
	switch {
	case k <= 0 && enabled:
		defer func() { s.turnedOff.Store(new(time.Now())) }()
		return exec(ctx, "SET GLOBAL "+sourcePrefix+"enabled = OFF")
	case k <= 0, enabled && len(set) == 0:
		return nil
	case !enabled:
		if off := s.turnedOff.Load(); off != nil && time.Since(*off) < switchPause && !wait.Sleep(ctx, switchPause-time.Since(*off)) {
			return ctx.Err()
		}
		set = append(set, "GLOBAL "+sourcePrefix+"enabled = ON") // last, so that the other settings are already in effect
	}
	return exec(ctx, "SET "+strings.Join(set, ", "))
}

// Poison is not needed, because MariaDB never reports success for a waiting commit when it shuts down.
func (semiSync) Poison(context.Context, flavor.Querier, flavor.Execer) error {
	return fmt.Errorf("%w: MariaDB waits for one acknowledgement only", flavor.ErrUnsupported)
}

func (semiSync) TrackingSetup() string {
	return flavor.SessionSetup(true) + ", SESSION session_track_system_variables = '" + flavor.LastGTID +
		"', SESSION session_track_schema = 0, SESSION session_track_state_change = 0, SESSION session_track_transaction_info = 'OFF'"
}

// CommitEvidence also counts a commit that finished without an acknowledgement as a fallback, because KILL QUERY
// makes a waiting commit return successfully.
func (s semiSync) CommitEvidence(ctx context.Context, q flavor.Querier, committed string) (flavor.CommitEvidence, error) {
	sets, err := readSets(ctx, q, s.selectVariables()+"; "+showStatus+"; "+selectPosition)
	if err != nil {
		return flavor.CommitEvidence{}, err
	}
	p, err := positionOf(sets)
	if err != nil {
		return flavor.CommitEvidence{}, err
	}
	set, err := gtid.Parse(committed)
	globals := flavor.Globals(sets, s.variables)
	st := sourceStatus(globals)
	return flavor.CommitEvidence{
		Executed: p.logged.Contains(set), Enabled: st.Enabled, On: st.On, Acks: st.WaitForCount,
		Fallbacks: flavor.Number(globals[sourcePrefix+"no_times"]) + st.NoTx,
	}, err
}

func (semiSync) HeldByReplica(ctx context.Context, q flavor.Querier) (setup string, held bool, err error) {
	sets, err := q.Sets(ctx, `SELECT 'asked' AS kind, s.VARIABLE_VALUE AS position FROM performance_schema.threads t
 JOIN performance_schema.user_variables_by_thread s ON s.THREAD_ID = t.THREAD_ID AND s.VARIABLE_NAME = 'slave_connect_state'
 JOIN performance_schema.user_variables_by_thread a ON a.THREAD_ID = t.THREAD_ID AND a.VARIABLE_NAME = 'rpl_semi_sync_slave' AND a.VARIABLE_VALUE = '1'
 WHERE t.PROCESSLIST_COMMAND = '`+dumpCommand+`'; `+selectPosition)
	if err != nil {
		return "", false, err
	}
	p, err := positionOf(sets)
	end := gtid.List(p.logged.Latest())
	held = slices.ContainsFunc(sets["asked"], func(r flavor.Row) bool {
		asked, err := gtid.Parse(r["position"])
		return err == nil && end != "" && gtid.List(asked.Latest()) == end
	})
	return "SET @rpl_semi_sync_slave = 1, @mariadb_slave_capability = 4, @master_binlog_checksum = @@global.binlog_checksum", held, err
}

func (semiSync) NewestDump(ctx context.Context, q flavor.Querier, within time.Duration) (id uint64, err error) {
	err = q.One(ctx, []any{&id}, "SELECT COALESCE(MAX(ID), 0) FROM information_schema.PROCESSLIST WHERE "+isDump+" AND TIME <= ?", int(within.Seconds())+1)
	return id, err
}

func (s semiSync) DumpSessions(ctx context.Context, q flavor.Querier, replicaUUID, account string) ([]uint64, error) {
	sets, err := q.Sets(ctx,
		selectDumps+"; SELECT 'account' AS kind, ID AS id FROM information_schema.PROCESSLIST WHERE USER <> '' AND USER = "+flavor.Quote(account))
	if err != nil {
		return nil, err
	}
	var ids []uint64
	for _, r := range sets["account"] {
		ids = append(ids, uint64(flavor.Number(r["id"])))
	}
	threads, err := s.dumps.describe(ctx, q, sets["dump"], 0)
	for _, t := range threads {
		if t.ReplicaUUID == replicaUUID && t.User != account && (replicaUUID != "" || t.SemiSync) {
			ids = append(ids, t.id)
		}
	}
	return ids, err
}

func (semiSync) ReceivingAgents(ctx context.Context, q flavor.Querier) (n int, err error) {
	sets, err := q.Sets(ctx, "SHOW SLAVE HOSTS")
	for _, host := range sets["replica"] {
		if uuid, _ := agentOf(host); uuid != "" {
			n++
		}
	}
	return n, err
}

func (semiSync) DescribeSource(row func(string) ([]string, error)) (flavor.SourceInfo, error) {
	values, err := row("SELECT @@global.server_id, @@global.gtid_binlog_state, @@global.encrypt_binlog")
	if err != nil {
		return flavor.SourceInfo{}, err
	}
	executed, err := gtid.Parse(values[1])
	return flavor.SourceInfo{UUID: gtid.ServerIDUUID(uint32(flavor.Number(values[0]))), Executed: executed, Encrypted: flavor.IsOn(values[2])}, err
}
