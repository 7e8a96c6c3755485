package mysqlctl

import (
	"cmp"
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/mysqlctl/gtid"
)

// Foreign is a connection to a server that ha does not manage, using an operator's account.
type Foreign struct {
	src    Source
	conn   *sql.Conn
	db     *sql.DB
	flavor flavor.Flavor
}

// ErrCutover means that another ha session holds the cutover lock on the server.
var ErrCutover = errors.New("another cutover of this server is under way")

// ErrHeldOpen means that a session prevents the server from becoming read-only.
var ErrHeldOpen = errors.New("a session prevents the server from becoming read-only")

// ErrOtherProduct means that one of two servers is MySQL and the other MariaDB.
var ErrOtherProduct = errors.New("MySQL and MariaDB cannot use each other's GTIDs")

// closeWait is the lock_wait_timeout used when making the server read-only. New writes may block that long.
const closeWait = 1 // seconds

// ConnectForeign logs in to src, a server that ha does not manage.
func ConnectForeign(ctx context.Context, src Source) (*Foreign, error) {
	c := conn.NewConfig("tcp", net.JoinHostPort(src.Host, strconv.Itoa(src.Port)), src.User, src.Password)
	c.TLS = &tls.Config{InsecureSkipVerify: true}
	c.AllowFallbackToPlaintext = src.NoTLS
	c.InterpolateParams, c.MultiStatements = true, true // a flavor may read its GTIDs with several statements
	connector, err := conn.NewConnector(c, false)
	if err != nil {
		return nil, err
	}
	f := &Foreign{src: src, db: sql.OpenDB(connector)}
	f.db.SetMaxIdleConns(-1) // closing a session must release its locks
	if f.conn, err = f.db.Conn(ctx); err == nil {
		var version string
		if err = f.conn.QueryRowContext(ctx, "SELECT VERSION()").Scan(&version); err == nil {
			f.flavor, err = detect.ForVersion(version)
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
		_ = f.conn.Close() // an error is ignored because the connection may already be lost
	}
	return f.db.Close()
}

func (f *Foreign) read(ctx context.Context, scan func(*sql.Rows) error, query string, args ...any) error {
	return (&conn.Session{Conn: f.conn}).Read(ctx, scan, query, args...)
}

func (f *Foreign) exec(ctx context.Context, statement string, args ...any) error {
	_, err := f.conn.ExecContext(ctx, statement, args...)
	return err
}

// execAll runs statements in order, up to the first that fails.
func (f *Foreign) execAll(ctx context.Context, statements ...string) error {
	return flavor.Execer(f.exec).Each(ctx, statements...)
}

// CheckProduct returns ErrOtherProduct unless the external server is the same product as own.
func (f *Foreign) CheckProduct(own *Server) error { return f.checkProduct(own.Connections.flavor()) }

func (f *Foreign) checkProduct(own flavor.Flavor) error {
	if there, here := f.flavor.Product(), own.Product(); there != here {
		return fmt.Errorf("the source runs %s, but this host runs %s: %w", there, here, ErrOtherProduct)
	}
	return nil
}

// LockCutover takes a named lock on the external server until this session ends, so that only one
// cutover (moving its writes to or from the cluster) runs at a time.
func (f *Foreign) LockCutover(ctx context.Context) error {
	var got sql.NullInt64
	if err := f.conn.QueryRowContext(ctx, "SELECT GET_LOCK('ha.cutover', 0)").Scan(&got); err != nil {
		return err
	}
	if got.Int64 != 1 {
		return ErrCutover
	}
	return nil
}

// Sources returns the sources that the server replicates from, as host:port.
func (f *Foreign) Sources(ctx context.Context) ([]string, error) {
	return f.flavor.ActiveSources(ctx, f.read)
}

// IsReadOnly reports whether the server is read-only.
func (f *Foreign) IsReadOnly(ctx context.Context) (closed bool, err error) {
	return f.flavor.IsReadOnly(ctx, f.read)
}

// Executed returns all transactions that the server has committed.
func (f *Foreign) Executed(ctx context.Context) (gtid.Set, error) {
	return f.flavor.Committed(ctx, f.read)
}

// RequiredAcks returns how many acknowledgements a commit waits for (0 for none) and how many replicas
// acknowledge. It supports both the old and the new semi-sync variable names.
func (f *Foreign) RequiredAcks(ctx context.Context) (acks, replicas int, err error) {
	return f.flavor.RequiredAcks(ctx, f.read)
}

// ReadOnlyRules describes what CloseWrites needs and does.
func (f *Foreign) ReadOnlyRules() flavor.ReadOnlyRules { return f.flavor.ReadOnlyRules() }

// ExemptAccounts returns the accounts of clients that could still write after CloseWrites.
func (f *Foreign) ExemptAccounts(ctx context.Context) ([]string, error) {
	return f.flavor.ExemptAccounts(ctx, f.read)
}

// CountsApplied reports whether Executed includes the transactions that the server applies as a replica.
func (f *Foreign) CountsApplied(ctx context.Context) (bool, error) {
	return f.flavor.CountsApplied(ctx, f.read)
}

// CloseWrites makes the server read-only for all users. Commits in progress finish before it returns.
// After an error the server may be fully or partly read-only, which OpenWrites undoes.
func (f *Foreign) CloseWrites(ctx context.Context) error {
	err := f.flavor.MakeReadOnly(ctx, f.read, f.exec)
	if flavor.Is(err, flavor.LockTimeout) {
		err = fmt.Errorf("%w: see SHOW PROCESSLIST for a long statement or LOCK TABLES", ErrHeldOpen)
	}
	return err
}

// OpenWrites undoes CloseWrites, and reconnects if the session was lost.
func (f *Foreign) OpenWrites(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reopenTimeout)
	defer cancel()
	for {
		err := f.flavor.MakeWritable(ctx, f.read, f.exec)
		if err == nil || conn.IsServerError(err) {
			return err
		}
		if !wait.Sleep(ctx, 200*time.Millisecond) {
			return err
		}
		if again, failed := ConnectForeign(ctx, f.src); failed == nil {
			_ = f.Close()
			f.conn, f.db = again.conn, again.db
		}
	}
}

// reopenTimeout is how long OpenWrites retries.
const reopenTimeout = 15 * time.Second

// FollowFor makes the external server an asynchronous replica of src, replacing any channel that it had.
func (f *Foreign) FollowFor(ctx context.Context, src Source) error {
	if err := f.Leave(ctx); err != nil {
		return err
	}
	if err := f.flavor.DisableAcks(ctx, f.read, f.exec); err != nil {
		return err
	}
	return f.flavor.StartFollowing(ctx, f.read, f.exec, f.flavor.CreateChannel(src, nil), f.flavor.StartReplica(flavor.BothThreads))
}

// Leave stops replication and removes the channel.
func (f *Foreign) Leave(ctx context.Context) error {
	return f.execAll(ctx, f.flavor.StopReplica(flavor.BothThreads), f.flavor.ResetReplica())
}

// Await waits until the server has executed set, ctx ends, or the applier stops with an error.
func (f *Foreign) Await(ctx context.Context, set gtid.Set) error {
	for checked := time.Now(); ; {
		has, err := f.Executed(ctx)
		if err != nil || has.Contains(set) {
			return err
		}
		ended := !wait.Sleep(ctx, 5*time.Millisecond)
		if !ended && time.Since(checked) < time.Second {
			continue
		}
		checked = time.Now()
		why, stopped := f.replicationError(context.WithoutCancel(ctx))
		if ended || stopped {
			return fmt.Errorf("the server lacks %s: %w %s", set.Beyond(has), cmp.Or(ctx.Err(), ErrApplier), why)
		}
	}
}

// replicationError returns the last replication error and whether replication has stopped.
func (f *Foreign) replicationError(ctx context.Context) (why string, stopped bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return f.flavor.ReplicationError(ctx, f.read)
}
