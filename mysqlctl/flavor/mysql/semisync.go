package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

const (
	// ackTimeout is how many milliseconds a commit waits before MySQL falls back to asynchronous
	// replication: 49,710 days, the largest value that it accepts.
	ackTimeout = "4294967295000"
	// poisonCount is a number of required acknowledgements that no cluster can reach, so that all commits block.
	poisonCount = 100
)

type semiSyncPart struct{ dialect }

func (d semiSyncPart) SourceStatus(ctx context.Context, q flavor.Querier) (flavor.SourceStatus, error) {
	sets, err := q.Sets(ctx, d.selectVariables()+`;
SELECT 'global' AS kind, VARIABLE_NAME AS name, VARIABLE_VALUE AS value FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Rpl_semi_sync_`+d.source+"_status'")
	return d.sourceStatus(d.globals(sets)), err
}

func (d dialect) sourceStatus(globals map[string]string) flavor.SourceStatus {
	name := "rpl_semi_sync_" + d.source + "_"
	return flavor.SourceStatus{
		Plugin:       d.sourcePlugin,
		Enabled:      flavor.IsOn(globals[name+"enabled"]),
		On:           flavor.IsOn(globals[name+"status"]),
		WaitForCount: int(flavor.Number(globals[d.waitCount()])),
		Clients:      int(flavor.Number(globals[name+"clients"])),
		NoTx:         flavor.Number(globals[name+"no_tx"]),
		YesTx:        flavor.Number(globals[name+"yes_tx"]),
		WaitSessions: int(flavor.Number(globals[name+"wait_sessions"])),
		Waits:        flavor.Number(globals[name+"tx_waits"]),
		Waited:       time.Duration(flavor.Number(globals[name+"tx_wait_time"])) * time.Microsecond,
		Lenient: d.sourcePlugin && (globals[name+"timeout"] != ackTimeout ||
			!flavor.IsOn(globals[d.waitNoReplica()]) || !strings.EqualFold(globals[name+"wait_point"], "AFTER_SYNC")),
	}
}

func (d semiSyncPart) RequireAcks(ctx context.Context, q flavor.Querier, exec flavor.Execer, k int) error {
	sets, err := q.Sets(ctx, d.selectVariables())
	if err != nil {
		return err
	}
	have := d.globals(sets)
	var set []string
	want := func(name, value string) {
		if !strings.EqualFold(have[name], value) {
			literal := value
			if name == d.semiSourceVar("wait_point") {
				literal = flavor.Quote(value)
			}
			set = append(set, "GLOBAL "+name+" = "+literal)
		}
	}
	if k <= 0 {
		want(d.semiSource(), "OFF")
	} else {
		want(d.semiSourceVar("wait_point"), "AFTER_SYNC")
		want(d.semiSourceVar("timeout"), ackTimeout)
		want(d.waitNoReplica(), "ON")
		want(d.waitCount(), fmt.Sprint(k))
		want(d.semiSource(), "ON") // enable semi-sync last, so that the other settings are already in effect
	}
	if len(set) == 0 {
		return nil
	}
	return exec(ctx, "SET "+strings.Join(set, ", "))
}

func (d semiSyncPart) Poison(ctx context.Context, _ flavor.Querier, exec flavor.Execer) error {
	return exec(ctx, fmt.Sprintf("SET GLOBAL %s = %d", d.waitCount(), poisonCount))
}

func (semiSyncPart) TrackingSetup() string {
	return flavor.SessionSetup(true) +
		", SESSION session_track_gtids = OWN_GTID, SESSION session_track_system_variables = '', SESSION session_track_schema = 0, " +
		"SESSION session_track_state_change = 0, SESSION session_track_transaction_info = 'OFF'"
}

// CommitEvidence reads variables with @@global, because performance_schema.global_variables can block (see [HomeSchema]).
func (d semiSyncPart) CommitEvidence(ctx context.Context, q flavor.Querier, gtid string) (flavor.CommitEvidence, error) {
	var e flavor.CommitEvidence
	if !d.sourcePlugin {
		err := q.One(ctx, []any{&e.Executed}, "SELECT GTID_SUBSET(?, @@global.gtid_executed)", gtid)
		return e, err
	}
	status := "rpl_semi_sync_" + d.source + "_status"
	err := q(ctx, func(rows *sql.Rows) error {
		for rows.Next() {
			var name, value string
			if err := rows.Scan(&e.Executed, &e.Enabled, &e.Acks, &name, &value); err != nil {
				return err
			}
			if strings.EqualFold(name, status) {
				e.On = flavor.IsOn(value)
			} else {
				e.Fallbacks = flavor.Number(value)
			}
		}
		return nil
	}, "SELECT GTID_SUBSET(?, @@global.gtid_executed), @@global."+d.semiSource()+", @@global."+d.waitCount()+
		", VARIABLE_NAME, VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME IN ('"+status+"', 'rpl_semi_sync_"+d.source+"_no_times')",
		gtid)
	return e, err
}

func (semiSyncPart) HeldByReplica(context.Context, flavor.Querier) (setup string, held bool, err error) {
	return "", false, nil
}

func (semiSyncPart) NewestDump(ctx context.Context, q flavor.Querier, within time.Duration) (id uint64, err error) {
	err = q.One(ctx, []any{&id}, `SELECT COALESCE(MAX(PROCESSLIST_ID), 0) FROM performance_schema.threads
 WHERE PROCESSLIST_COMMAND LIKE 'Binlog Dump%' AND PROCESSLIST_TIME <= ?`, int(within.Seconds())+1)
	return id, err
}

func (semiSyncPart) DumpSessions(ctx context.Context, q flavor.Querier, replicaUUID, account string) ([]uint64, error) {
	return q.IDs(ctx, `SELECT t.PROCESSLIST_ID FROM performance_schema.threads t
 JOIN performance_schema.user_variables_by_thread u ON u.THREAD_ID = t.THREAD_ID
 WHERE u.VARIABLE_NAME IN ('replica_uuid', 'slave_uuid', '`+flavor.AcksFor+`') AND u.VARIABLE_VALUE = ? AND t.PROCESSLIST_COMMAND <> 'Sleep'
 UNION SELECT PROCESSLIST_ID FROM performance_schema.threads WHERE PROCESSLIST_USER = ? AND PROCESSLIST_USER <> ''`, replicaUUID, account)
}

func (semiSyncPart) ReceivingAgents(ctx context.Context, q flavor.Querier) (n int, err error) {
	err = q.One(ctx, []any{&n}, "SELECT COUNT(*) FROM performance_schema.user_variables_by_thread WHERE VARIABLE_NAME = '"+flavor.AcksFor+"'")
	return n, err
}

func (semiSyncPart) DescribeSource(row func(string) ([]string, error)) (info flavor.SourceInfo, err error) {
	values, err := row("SELECT @@global.server_uuid, @@global.gtid_executed, @@global.gtid_purged, 0 /*!80014 + @@global.binlog_encryption */")
	if err != nil {
		return info, err
	}
	info.UUID, info.Encrypted = values[0], flavor.IsOn(values[3])
	info.Executed, err = gtid.Parse(values[1])
	if err == nil {
		info.Purged, err = gtid.Parse(values[2])
	}
	return info, err
}
