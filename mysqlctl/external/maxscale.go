package external

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"ha/mysqlctl/flavor"
)

// MaxScaleSettings lists the settings with which MaxScale's monitor changes read_only or replication by itself.
const MaxScaleSettings = "auto_failover, auto_rejoin, switchover_on_low_disk_space, enforce_simple_topology, " +
	"enforce_writable_master, enforce_read_only_slaves, enforce_read_only_servers"

// MaxScale describes a sign that MaxScale monitors the external server, or returns "".
func (s *Server) MaxScale(ctx context.Context) (string, error) { return FindMaxScale(ctx, s.read) }

// FindMaxScale looks for the locks of a cooperative monitor. Other monitors take no lock, so it also looks
// for a session of an account with a name like those in MaxScale's manual.
func FindMaxScale(ctx context.Context, q flavor.Querier) (string, error) {
	for _, lock := range []string{"maxscale_mariadbmonitor", "maxscale_mariadbmonitor_master"} {
		var holder sql.NullInt64
		if err := q.One(ctx, []any{&holder}, "SELECT IS_USED_LOCK('"+lock+"')"); err != nil {
			return "", err
		}
		if holder.Valid {
			return fmt.Sprintf("session %d holds the lock %s", holder.Int64, lock), nil
		}
	}
	var id uint64
	var user, host string
	err := q.One(ctx, []any{&id, &user, &host}, "SELECT ID, USER, HOST FROM information_schema.PROCESSLIST "+
		"WHERE ID <> CONNECTION_ID() AND COMMAND NOT LIKE 'Binlog Dump%' AND USER REGEXP 'maxscale|^maxuser|^maxmon|^mxs(_|$)'")
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return "", nil
	case err != nil:
		return "", err
	}
	return fmt.Sprintf("session %d is logged in as %s from %s", id, user, host), nil
}
