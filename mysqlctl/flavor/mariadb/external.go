package mariadb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

type external struct{ release }

func newExternal(r release) flavor.External { return external{r} }

func (external) HasGTIDs(ctx context.Context, q flavor.Querier) (has bool, err error) {
	err = q.One(ctx, []any{&has}, "SELECT @@global.log_bin")
	return has, err
}

func (external) Committed(ctx context.Context, q flavor.Querier) (gtid.Set, error) {
	return flavor.ReadSet(ctx, q, "SELECT @@global.gtid_binlog_state")
}

func (external) channels(ctx context.Context, q flavor.Querier) ([]flavor.Row, error) {
	sets, err := q.Sets(ctx, "SHOW ALL SLAVES STATUS")
	return sets["replica"], err
}

func (e external) ActiveSources(ctx context.Context, q flavor.Querier) (sources []string, err error) {
	channels, err := e.channels(ctx, q)
	for _, c := range channels {
		if c["Replica_IO_Running"] != "No" {
			sources = append(sources, net.JoinHostPort(c["Source_Host"], c["Source_Port"]))
		}
	}
	return sources, err
}

func (e external) ReplicationError(ctx context.Context, q flavor.Querier) (text string, stopped bool) {
	channels, _ := e.channels(ctx, q)
	if len(channels) == 0 {
		return "", false
	}
	c := channels[0]
	if flavor.Number(c["Last_SQL_Errno"]) != 0 {
		return c["Last_SQL_Errno"] + " " + c["Last_SQL_Error"], true
	}
	return c["Last_IO_Errno"] + " " + c["Last_IO_Error"], c["Replica_IO_Running"] == "No"
}

func (external) RequiredAcks(ctx context.Context, q flavor.Querier) (acks, replicas int, err error) {
	err = q.One(ctx, []any{&acks, &replicas}, "SELECT @@global.rpl_semi_sync_master_enabled, IF(@@global.rpl_semi_sync_master_enabled, VARIABLE_VALUE, 0) "+
		"FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'RPL_SEMI_SYNC_MASTER_CLIENTS'")
	return acks, replicas, err
}

func (external) DisableAcks(ctx context.Context, _ flavor.Querier, exec flavor.Execer) error {
	return exec(ctx, "SET GLOBAL rpl_semi_sync_slave_enabled = OFF")
}

func (external) IsReadOnly(ctx context.Context, q flavor.Querier) (is bool, err error) {
	err = q.One(ctx, []any{&is}, flavor.ReadOnlyQuery)
	return is, err
}

// These statements set the default access mode of the sessions that begin afterwards.
const (
	readOnlySessions  = "SET GLOBAL TRANSACTION READ ONLY"
	readWriteSessions = "SET GLOBAL TRANSACTION READ WRITE"
)

func (external) ReadOnlyRules() flavor.ReadOnlyRules {
	return flavor.ReadOnlyRules{Variable: "read_only", EndsSessions: true, Undo: readWriteSessions + "; SET GLOBAL read_only=OFF",
		Privileges: []string{"SELECT", "PROCESS", "CONNECTION ADMIN", "READ_ONLY ADMIN"}}
}

// readOnlyAdmin is the bit of the privilege READ_ONLY ADMIN in mysql.global_priv.
const readOnlyAdmin = 1 << 33

// ExemptAccounts finds the accounts that have READ_ONLY ADMIN themselves, through a role or through PUBLIC. It reads
// the grant tables, because information_schema shows no roles. In a row from before 10.5.2, SUPER implies the privilege.
func (external) ExemptAccounts(ctx context.Context, q flavor.Querier) ([]string, error) {
	return flavor.Column[string](ctx, q, fmt.Sprintf(`WITH RECURSIVE exempt (User, Host) AS (
 SELECT User, Host FROM mysql.global_priv
  WHERE CAST(JSON_VALUE(Priv, '$.access') AS UNSIGNED) & IF(COALESCE(JSON_VALUE(Priv, '$.version_id'), 0) < 100502, %[1]d | 1 << 15, %[1]d)
 UNION SELECT m.User, m.Host FROM mysql.roles_mapping m JOIN exempt e ON m.Role = e.User AND e.Host = '')
SELECT CONCAT(QUOTE(User), '@', QUOTE(Host)) FROM mysql.global_priv
 WHERE ((User, Host) IN (SELECT * FROM exempt) OR ('PUBLIC', '') IN (SELECT * FROM exempt))
 AND NOT JSON_CONTAINS(Priv, '{"is_role": true}') AND NOT JSON_CONTAINS(Priv, '{"account_locked": true}')
 AND CONCAT(User, '@', Host) <> CURRENT_USER()
 AND NOT (User IN ('root', 'mysql', 'debian-sys-maint', 'ha_agent') AND Host IN ('localhost', '127.0.0.1', '::1', LOWER(@@hostname)))
 ORDER BY 1`, readOnlyAdmin))
}

// MakeReadOnly needs more than read_only, which does not stop administrators, nor the routines and events that they
// have defined. It also makes transactions read-only by default, and ends the sessions that began before. That
// includes the sessions that still have a privilege that was revoked.
func (e external) MakeReadOnly(ctx context.Context, q flavor.Querier, exec flavor.Execer) error {
	if err := exec.Each(ctx, "SET GLOBAL read_only = ON", readOnlySessions); err != nil {
		return err
	}
	return e.endSessions(ctx, q, exec)
}

// MakeWritable ends the sessions that began as read-only, because they would stay so.
func (e external) MakeWritable(ctx context.Context, q flavor.Querier, exec flavor.Execer) error {
	var sessionsReadOnly bool
	if err := q.One(ctx, []any{&sessionsReadOnly},
		"SELECT VARIABLE_VALUE = 'ON' FROM information_schema.GLOBAL_VARIABLES WHERE VARIABLE_NAME IN ('TX_READ_ONLY', 'TRANSACTION_READ_ONLY')"); err != nil {
		return err
	}
	if sessionsReadOnly {
		if err := exec(ctx, readWriteSessions); err != nil {
			return err
		}
		if _, err := e.killSessions(ctx, q, exec); err != nil {
			return err
		}
	}
	return exec(ctx, "SET GLOBAL read_only = OFF")
}

// killSessions disconnects all clients except replicas. KILL SOFT does not release a commit that waits for its acknowledgement.
func (external) killSessions(ctx context.Context, q flavor.Querier, exec flavor.Execer) ([]uint64, error) {
	ids, err := q.IDs(ctx,
		"SELECT ID FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() AND USER <> 'system user' AND COMMAND NOT IN ('Binlog Dump', 'Daemon')")
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		if err := exec(ctx, fmt.Sprintf("KILL SOFT CONNECTION %d", id)); err != nil && !flavor.Is(err, flavor.NoSuchSession) {
			return nil, err
		}
	}
	return ids, nil
}

// sessionExit is how long a killed session may take to end.
const sessionExit = 2 * time.Second

// endSessions disconnects all clients except replicas, and waits until none of their statements can commit any more.
func (e external) endSessions(ctx context.Context, q flavor.Querier, exec flavor.Execer) error {
	ids, err := e.killSessions(ctx, q, exec)
	if err != nil || len(ids) == 0 {
		return err
	}
	for end := time.Now().Add(sessionExit); ; {
		now, err := q.IDs(ctx, "SELECT ID FROM information_schema.PROCESSLIST")
		left := slices.IndexFunc(now, func(id uint64) bool { return slices.Contains(ids, id) })
		if err != nil || left < 0 {
			return err
		}
		if time.Now().After(end) || !wait.Sleep(ctx, time.Millisecond) {
			return fmt.Errorf("session %d has not ended within %s: see SHOW PROCESSLIST", now[left], sessionExit)
		}
	}
}

func (external) CountsApplied(ctx context.Context, q flavor.Querier) (counts bool, err error) {
	err = q.One(ctx, []any{&counts}, "SELECT @@global.log_bin AND @@global.log_slave_updates")
	return counts, err
}

// StartFollowing lets sessions write while the applier starts, because the applier keeps the access mode that it begins with.
func (e external) StartFollowing(ctx context.Context, q flavor.Querier, exec flavor.Execer, statements ...string) error {
	last := len(statements) - 1
	if err := exec.Each(ctx, slices.Concat([]string{"SET GLOBAL gtid_slave_pos = @@global.gtid_binlog_pos"}, statements[:last])...); err != nil {
		return err
	}
	return errors.Join(exec.Each(ctx, readWriteSessions, statements[last]), e.MakeReadOnly(ctx, q, exec))
}

func (external) ShowsChanges(map[string]string) bool { return true }

// ValidationOptions uses --help --verbose, with which mariadbd parses all options and opens no data files.
func (external) ValidationOptions() []string { return []string{"--help", "--verbose"} }

func (e external) Applied(ctx context.Context, q flavor.Querier) (*flavor.Applied, error) {
	channels, err := e.channels(ctx, q)
	if err != nil {
		return nil, err
	}
	var a flavor.Applied
	for _, c := range channels {
		switch name := c["Connection_name"]; {
		case name != "":
			a.Channels = append(a.Channels, flavor.Quote(name))
		case c["Using_Gtid"] == "No":
			a.File, a.Offset = c["Relay_Source_Log_File"], flavor.Number(c["Exec_Source_Log_Pos"])
		}
	}
	a.Logs, err = e.CountsApplied(ctx, q)
	if err != nil {
		return nil, err
	}
	a.Latest, err = flavor.ReadSet(ctx, q, "SELECT @@global.gtid_slave_pos")
	if err != nil {
		return nil, err
	}
	a.Logged, err = e.Committed(ctx, q) // read last, so that it is not behind the position of a running applier
	return &a, err
}

func (external) PositionAt(ctx context.Context, q flavor.Querier, file string, offset int64) (gtid.Set, error) {
	var position sql.NullString
	if err := q.One(ctx, []any{&position}, "SELECT BINLOG_GTID_POS(?, ?)", file, offset); err != nil {
		return gtid.Set{}, err
	}
	if !position.Valid {
		return gtid.Set{}, fmt.Errorf("the source's binary log has no event at %s:%d", file, offset)
	}
	return gtid.Parse(position.String)
}

// RecordApplied sets the position first, because all can be computed again from it.
func (external) RecordApplied(all gtid.Set, restartLog bool) []string {
	statements := []string{asAdmin("SET GLOBAL gtid_slave_pos = " + flavor.Quote(gtid.List(all.Latest()))), "CHANGE MASTER TO MASTER_USE_GTID = slave_pos"}
	if restartLog { // gtid_binlog_state can be set only while the log is empty.
		statements = append(statements, "RESET MASTER", "SET GLOBAL gtid_binlog_state = "+flavor.Quote(gtid.List(all.State())))
	}
	return statements
}
