package mysql

import (
	"context"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

type monitorPart struct{ dialect }

// statusQuery returns the SQL for Status. It reads the received GTID set before the executed set, so that a
// transaction applied in between is not missed. It avoids SHOW BINARY LOG STATUS and
// performance_schema.log_status, which block while commits wait for an acknowledgement.
func (d monitorPart) statusQuery() string {
	queueing := "''"
	if d.hasQueueTimes() {
		queueing = "QUEUEING_TRANSACTION"
	}
	return d.showReplica() + `;
SELECT 'receiver' AS kind, CHANNEL_NAME AS channel, ` + queueing + ` AS queueing, ` + d.arrivalColumns() + `
 FROM performance_schema.replication_connection_status;
SELECT 'thread' AS kind, t.PROCESSLIST_ID AS id, t.PROCESSLIST_USER AS "user", t.PROCESSLIST_HOST AS host,
 t.PROCESSLIST_STATE AS state, t.PROCESSLIST_TIME AS seconds, e.TIMER_WAIT AS picoseconds, u.VARIABLE_NAME AS name, u.VARIABLE_VALUE AS value
 FROM performance_schema.threads t
 LEFT JOIN performance_schema.events_statements_current e ON e.THREAD_ID = t.THREAD_ID AND e.NESTING_EVENT_ID IS NULL
 LEFT JOIN performance_schema.user_variables_by_thread u ON u.THREAD_ID = t.THREAD_ID AND t.PROCESSLIST_STATE NOT IN ` + waitingStates + `
 WHERE t.PROCESSLIST_COMMAND LIKE 'Binlog Dump%' OR t.PROCESSLIST_STATE IN ` + waitingStates + ` AND ` + commits + `;
SELECT 'global' AS kind, VARIABLE_NAME AS name, VARIABLE_VALUE AS value FROM performance_schema.global_status WHERE VARIABLE_NAME LIKE 'Rpl_semi_sync%' OR VARIABLE_NAME = 'Uptime';
` + d.selectVariables() + `;
SELECT 'now' AS kind, @@global.gtid_purged AS purged, @@global.gtid_executed AS executed`
}

func (d monitorPart) Status(ctx context.Context, q flavor.Querier) (flavor.Status, error) {
	sets, err := q.Sets(ctx, d.statusQuery())
	globals := d.globals(sets)
	// Detect a semi-sync plugin that was loaded or unloaded after Inspect chose the variables that the query reads.
	_, source := globals[d.semiSourceVar("status")]
	ack, replica := globals["rpl_semi_sync_"+d.replica+"_status"]
	st := flavor.Status{PluginsChanged: flavor.Is(err, flavor.UnknownVariable) || source && !d.sourcePlugin || replica && !d.replicaPlugin}
	if err != nil {
		return st, err
	}
	st.Variables = globals
	st.ReadOnly, st.SuperReadOnly = flavor.IsOn(globals["read_only"]), flavor.IsOn(globals["super_read_only"])
	st.Uptime = time.Duration(flavor.Number(globals["uptime"])) * time.Second
	for _, now := range sets["now"] {
		st.Executed, err = gtid.Parse(now["executed"])
		if err != nil {
			return st, err
		}
		st.Purged, err = gtid.Parse(now["purged"])
		if err != nil {
			return st, err
		}
	}
	st.Received, err = retrieved(sets["replica"])
	if err != nil {
		return st, err
	}
	addChannel(&st, sets["replica"], sets["receiver"])
	st.ReplicaAck, st.ReplicaAckWanted = flavor.IsOn(ack), flavor.IsOn(globals[d.semiReplica()])
	st.Source = d.sourceStatus(globals)
	addThreads(&st, sets["thread"])
	return st, nil
}

// retrieved returns the GTIDs that all channels have received, from the rows of SHOW REPLICA STATUS.
func retrieved(channels []flavor.Row) (all gtid.Set, err error) {
	for _, c := range channels {
		set, err := gtid.Parse(c["Retrieved_Gtid_Set"])
		if err != nil {
			return all, err
		}
		all = all.Union(set)
	}
	return all, nil
}

// addChannel adds the state of the first channel, if there is one.
func addChannel(st *flavor.Status, channels, receivers []flavor.Row) {
	if len(channels) == 0 {
		return
	}
	c := channels[0]
	r := flavor.ReplicaStatusOf(c)
	r.Channels, r.AutoPos = len(channels), c["Auto_Position"] == "1"
	var arrival flavor.Row
	for _, rc := range receivers {
		if rc["channel"] == c["Channel_Name"] {
			r.QueueingGTID, arrival = rc["queueing"], rc
		}
	}
	st.Replica, st.IgnoresTables = r, c["Replicate_Ignore_Table"] != ""
	st.Progress = flavor.Progress{
		Arrival:  arrivalOf(arrival),
		Position: strings.Join([]string{r.SourceUUID, c["Source_Log_File"], c["Read_Source_Log_Pos"], c["Retrieved_Gtid_Set"]}, " "),
		Event:    r.QueueingGTID,
		Writing:  strings.HasPrefix(c["Replica_IO_State"], "Queueing"),
	}
}

// addThreads fills in the waiting commits and the binlog dump threads from rows of performance_schema.threads.
// A dump thread appears in several rows, one for each of its user variables.
func addThreads(st *flavor.Status, rows []flavor.Row) {
	dumps := make(map[string]int)
	agents := make(map[int]string)
	for _, r := range rows {
		if isWaitingState(r["state"]) {
			st.Waiting++
			wait := time.Duration(flavor.Number(r["seconds"])) * time.Second
			if ps := flavor.Number(r["picoseconds"]); ps > 0 {
				wait = time.Duration(ps / 1000)
			}
			st.WaitingFor = max(st.WaitingFor, wait)
			continue
		}
		i, ok := dumps[r["id"]]
		if !ok {
			i = len(st.DumpThreads)
			dumps[r["id"]] = i
			st.DumpThreads = append(st.DumpThreads, flavor.DumpThread{User: r["user"], Host: r["host"]})
		}
		switch r["name"] {
		case "replica_uuid", "slave_uuid":
			st.DumpThreads[i].ReplicaUUID = strings.ToLower(r["value"])
		case "rpl_semi_sync_replica", "rpl_semi_sync_slave":
			st.DumpThreads[i].SemiSync = r["value"] != "" && r["value"] != "0"
		case flavor.AcksFor:
			agents[i] = strings.ToLower(r["value"])
		}
	}
	for i, uuid := range agents {
		st.DumpThreads[i].ReplicaUUID = uuid
	}
}

// arrivalColumns returns the SQL columns that arrivalOf parses. It uses SYSDATE, because NOW is fixed at the
// start of the statement and events from a busy source may have arrived since then.
func (d dialect) arrivalColumns() string {
	arrived, whole := "LAST_HEARTBEAT_TIMESTAMP", "0"
	if d.hasQueueTimes() {
		arrived = "GREATEST(LAST_HEARTBEAT_TIMESTAMP, LAST_QUEUED_TRANSACTION_END_QUEUE_TIMESTAMP, QUEUEING_TRANSACTION_START_QUEUE_TIMESTAMP)"
		whole = "QUEUEING_TRANSACTION = ''"
	}
	return "COUNT_RECEIVED_HEARTBEATS AS beats, " + whole + " AS whole, IF(" + arrived + " = 0, NULL, TIMESTAMPDIFF(MICROSECOND, " +
		arrived + ", SYSDATE(6))) AS age"
}

// maxFutureArrival is how far in the future an event's arrival time may be and still be trusted. The mysqld option
// sysdate-is-now can cause a small offset. A larger offset means that the clock was set back.
const maxFutureArrival = time.Second

func arrivalOf(arrival flavor.Row) flavor.Arrival {
	a := flavor.Arrival{Heartbeats: arrival["beats"], Age: -1, Complete: arrival["whole"] == "1"}
	if age := time.Duration(flavor.Number(arrival["age"])) * time.Microsecond; arrival["age"] != "" && age > -maxFutureArrival {
		a.Age = max(age, 0)
	}
	return a
}

func (monitorPart) Stalls(ctx context.Context, q flavor.Querier) (flavor.Stalls, error) {
	var s flavor.Stalls
	var picoseconds int64
	err := q.One(ctx, []any{&s.Commits, &s.AwaitingAck, &picoseconds, &s.SilentReceivers}, `SELECT COUNT(*), COALESCE(SUM(t.PROCESSLIST_STATE LIKE 'Waiting for semi-sync%'), 0), COALESCE(MAX(e.TIMER_WAIT), 0),
 (SELECT COUNT(*) FROM performance_schema.replication_connection_status WHERE SERVICE_STATE = 'ON' AND
  GREATEST(LAST_HEARTBEAT_TIMESTAMP, LAST_QUEUED_TRANSACTION_END_QUEUE_TIMESTAMP, QUEUEING_TRANSACTION_START_QUEUE_TIMESTAMP) < NOW(6) - INTERVAL 2 SECOND)
 FROM performance_schema.threads t LEFT JOIN performance_schema.events_statements_current e ON e.THREAD_ID = t.THREAD_ID AND e.NESTING_EVENT_ID IS NULL
 WHERE t.PROCESSLIST_STATE IN `+waitingStates+` AND `+commits)
	s.Longest = time.Duration(picoseconds / 1000)
	return s, err
}

// DiskWasFull searches performance_schema.error_log for a "disk is full" error. The table exists from MySQL 8.0.22 on.
func (monitorPart) DiskWasFull(ctx context.Context, q flavor.Querier, within time.Duration) (bool, error) {
	var n int
	err := q.One(ctx, []any{&n},
		`SELECT COUNT(*) FROM performance_schema.error_log WHERE ERROR_CODE = 'MY-000035' AND LOGGED >= NOW(6) - INTERVAL ? MICROSECOND`, within.Microseconds())
	return n > 0, err
}
