package mysqlctl

import (
	"cmp"
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"strconv"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/mysqlctl/gtid"
)

// Foreign is a server that ha does not manage, by a person's account.
type Foreign struct {
	src  Source
	conn *sql.Conn
	db   *sql.DB
	d    dialect

	version string
}

// ErrCutover is that another session of ours works on that server.
var ErrCutover = errors.New("another cutover of this server is under way")

// ErrHeldOpen is that a session keeps a server from becoming read-only.
var ErrHeldOpen = errors.New("a session keeps it from becoming read-only")

// closeWait is how long closing a server to writes may wait for a session. New writes wait
// as long.
const closeWait = 1 // s

// ConnectForeign logs in there.
func ConnectForeign(ctx context.Context, src Source) (*Foreign, error) {
	c := mysql.NewConfig()
	c.Net, c.Addr, c.User, c.Passwd = "tcp", net.JoinHostPort(src.Host, strconv.Itoa(src.Port)), src.User, src.Password
	c.TLS = &tls.Config{InsecureSkipVerify: true} //nolint:gosec // its replicas do not verify it either
	c.AllowFallbackToPlaintext = src.NoTLS
	c.Timeout, c.InterpolateParams = connectTimeout, true
	c.Logger = log.New(io.Discard, "", 0)
	connector, err := sessions(c, false)
	if err != nil {
		return nil, err
	}
	f := &Foreign{src: src, db: sql.OpenDB(connector)}
	f.db.SetMaxIdleConns(-1) // closing a session must release its locks
	if f.conn, err = f.db.Conn(ctx); err == nil {
		if err = f.conn.QueryRowContext(ctx, "SELECT VERSION()").Scan(&f.version); err == nil {
			f.d, err = dialectOf(f.version)
		}
	}
	if err == nil {
		_, err = f.conn.ExecContext(ctx, fmt.Sprintf("SET SESSION lock_wait_timeout = %d", closeWait))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("log in to %s as %s: %w", c.Addr, c.User, err), f.Close())
	}
	return f, nil
}

// Close ends the session.
func (f *Foreign) Close() error {
	if f.conn != nil {
		_ = f.conn.Close() // it may be gone
	}
	return f.db.Close()
}

// Take keeps others of ours from opening or closing it, for as long as this session lasts.
func (f *Foreign) Take(ctx context.Context) error {
	var got sql.NullInt64
	if err := f.conn.QueryRowContext(ctx, "SELECT GET_LOCK('ha.cutover', 0)").Scan(&got); err != nil {
		return err
	}
	if got.Int64 != 1 {
		return ErrCutover
	}
	return nil
}

// Sources are those that it replicates from itself, as host:port.
func (f *Foreign) Sources(ctx context.Context) ([]string, error) {
	rows, err := f.conn.QueryContext(ctx, "SELECT HOST, PORT FROM performance_schema.replication_connection_configuration c JOIN performance_schema.replication_connection_status s USING (CHANNEL_NAME) WHERE s.SERVICE_STATE <> 'OFF' AND HOST <> ''")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var out []string
	for rows.Next() {
		var host, port string
		if err := rows.Scan(&host, &port); err != nil {
			return nil, err
		}
		out = append(out, net.JoinHostPort(host, port))
	}
	return out, rows.Err()
}

// Closed says that it takes no writes.
func (f *Foreign) Closed(ctx context.Context) (closed bool, err error) {
	err = f.conn.QueryRowContext(ctx, "SELECT @@GLOBAL.read_only OR @@GLOBAL.super_read_only").Scan(&closed)
	return closed, err
}

// Executed is all that it has committed.
func (f *Foreign) Executed(ctx context.Context) (gtid.Set, error) {
	var text string
	if err := f.conn.QueryRowContext(ctx, "SELECT @@GLOBAL.gtid_executed").Scan(&text); err != nil {
		return gtid.Set{}, err
	}
	return gtid.Parse(text)
}

// Waits says for how many acknowledgements its commits wait, and how many replicas give
// some, under the old names or the new; 0: for none.
func (f *Foreign) Waits(ctx context.Context) (acks, replicas int, err error) {
	for _, word := range []string{"master", "source"} {
		replica := map[string]string{"master": "slave", "source": "replica"}[word]
		var a, r int
		err := f.conn.QueryRowContext(ctx, "SELECT COALESCE(SUM(v.VARIABLE_VALUE), 0), COALESCE((SELECT VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME = ?), 0) "+
			"FROM performance_schema.global_variables e JOIN performance_schema.global_variables v ON v.VARIABLE_NAME = ? WHERE e.VARIABLE_NAME = ? AND e.VARIABLE_VALUE = 'ON'",
			"Rpl_semi_sync_"+word+"_clients", "rpl_semi_sync_"+word+"_wait_for_"+replica+"_count", "rpl_semi_sync_"+word+"_enabled").Scan(&a, &r)
		if err != nil {
			return 0, 0, err
		}
		if a > 0 {
			return a, r, nil
		}
	}
	return 0, 0, nil
}

// CloseWrites makes it read-only for everybody, also after a restart where the version can
// keep that (durable). Whoever commits has done so before it returns. After an error it
// may be closed, or half so: OpenWrites takes that back.
func (f *Foreign) CloseWrites(ctx context.Context) (durable bool, err error) {
	durable = f.d.atLeast(8, 0, 0)
	how := "SET GLOBAL super_read_only = ON"
	if durable {
		how = "SET PERSIST super_read_only = ON"
	}
	if _, err = f.conn.ExecContext(ctx, how); isError(err, errLockWait) {
		err = fmt.Errorf("%w: see SHOW PROCESSLIST for a long statement or LOCK TABLES", ErrHeldOpen)
	}
	return durable, err
}

// OpenWrites takes CloseWrites back. Where the session is gone it logs in again.
func (f *Foreign) OpenWrites(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), openAgain)
	defer cancel()
	for {
		err := f.open(ctx)
		var answer *mysql.MySQLError
		if err == nil || errors.As(err, &answer) {
			return err
		}
		if !sleep(ctx, 200*time.Millisecond) {
			return err
		}
		if again, failed := ConnectForeign(ctx, f.src); failed == nil {
			_ = f.Close()
			f.conn, f.db = again.conn, again.db
		}
	}
}

// openAgain is how long it is tried to open a server again.
const openAgain = 15 * time.Second

func (f *Foreign) open(ctx context.Context) error {
	if f.d.atLeast(8, 0, 0) {
		if _, err := f.conn.ExecContext(ctx, "RESET PERSIST IF EXISTS super_read_only"); err != nil {
			return err
		}
	}
	for _, name := range []string{"super_read_only", "read_only"} {
		if _, err := f.conn.ExecContext(ctx, "SET GLOBAL "+name+" = OFF"); err != nil {
			return err
		}
	}
	return nil
}

// FollowFor makes it a replica of src for the time that it is to catch up. It acknowledges
// nothing: nobody counts that.
func (f *Foreign) FollowFor(ctx context.Context, src Source) error {
	if err := f.Leave(ctx); err != nil {
		return err
	}
	for _, name := range []string{"rpl_semi_sync_slave_enabled", "rpl_semi_sync_replica_enabled"} {
		var there int
		if err := f.conn.QueryRowContext(ctx, "SELECT COUNT(*) FROM performance_schema.global_variables WHERE VARIABLE_NAME = ?", name).Scan(&there); err != nil {
			return err
		}
		if there > 0 {
			if _, err := f.conn.ExecContext(ctx, "SET GLOBAL "+name+" = OFF"); err != nil {
				return err
			}
		}
	}
	change := f.d.changeSource(append(src.receiverOptions(), option{"AUTO_POSITION", "1"})...)
	for _, statement := range []string{change, "START " + f.d.replicaWord()} {
		if _, err := f.conn.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// Leave makes it a replica of nobody.
func (f *Foreign) Leave(ctx context.Context) error {
	for _, statement := range []string{"STOP " + f.d.replicaWord(), f.d.resetReplicaAll()} {
		if _, err := f.conn.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// Await waits until it has executed a set, or ctx ends. An applier that stands on an error
// ends it at once.
func (f *Foreign) Await(ctx context.Context, set gtid.Set) error {
	for looked := time.Now(); ; {
		has, err := f.Executed(ctx)
		if err != nil || has.Contains(set) {
			return err
		}
		ended := !sleep(ctx, 5*time.Millisecond)
		if !ended && time.Since(looked) < time.Second {
			continue
		}
		looked = time.Now()
		why, stands := f.replicationError(context.WithoutCancel(ctx))
		if ended || stands {
			return fmt.Errorf("it lacks %s: %w %s", set.Minus(has), cmp.Or(ctx.Err(), ErrApplier), why)
		}
	}
}

// replicationError says what went wrong last, and whether nothing more will come.
func (f *Foreign) replicationError(ctx context.Context) (why string, stands bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var applier string
	_ = f.conn.QueryRowContext(ctx, "SELECT CONCAT(LAST_ERROR_NUMBER, ' ', LAST_ERROR_MESSAGE) FROM performance_schema.replication_applier_status_by_worker WHERE LAST_ERROR_NUMBER <> 0 LIMIT 1").Scan(&applier)
	if applier != "" {
		return applier, true
	}
	var state string
	_ = f.conn.QueryRowContext(ctx, "SELECT SERVICE_STATE, CONCAT(LAST_ERROR_NUMBER, ' ', LAST_ERROR_MESSAGE) FROM performance_schema.replication_connection_status LIMIT 1").Scan(&state, &why)
	return why, state == "OFF"
}
