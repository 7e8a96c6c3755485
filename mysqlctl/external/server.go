// Package external reads and controls a server that ha does not manage, such as the source of a cutover, with an
// operator's account. Start at server.go. agent/cutover decides on the steps.
package external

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

// Server is a connection to a server that ha does not manage, using an operator's account.
type Server struct {
	src    flavor.Source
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

// Connect logs in to src, a server that ha does not manage.
func Connect(ctx context.Context, src flavor.Source) (*Server, error) {
	c := conn.NewConfig("tcp", net.JoinHostPort(src.Host, strconv.Itoa(src.Port)), src.User, src.Password)
	c.TLS = &tls.Config{InsecureSkipVerify: true}
	c.AllowFallbackToPlaintext = src.NoTLS
	c.InterpolateParams, c.MultiStatements = true, true // a flavor may read its GTIDs with several statements
	connector, err := conn.NewConnector(c, false)
	if err != nil {
		return nil, err
	}
	s := &Server{src: src, db: sql.OpenDB(connector)}
	s.db.SetMaxIdleConns(-1) // closing a session must release its locks
	s.conn, err = s.db.Conn(ctx)
	if err == nil {
		var version string
		if err = s.conn.QueryRowContext(ctx, "SELECT VERSION()").Scan(&version); err == nil {
			s.flavor, err = detect.ForVersion(version)
		}
	}
	if err == nil {
		_, err = s.conn.ExecContext(ctx, fmt.Sprintf("SET SESSION lock_wait_timeout = %d", closeWait))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("log in to %s as %s: %w", c.Addr, c.User, err), s.Close())
	}
	return s, nil
}

// Close ends the session.
func (s *Server) Close() error {
	if s.conn != nil {
		_ = s.conn.Close() // an error is ignored because the connection may already be lost
	}
	return s.db.Close()
}

func (s *Server) read(ctx context.Context, scan func(*sql.Rows) error, query string, args ...any) error {
	return (&conn.Session{Conn: s.conn}).Read(ctx, scan, query, args...)
}

func (s *Server) exec(ctx context.Context, statement string, args ...any) error {
	_, err := s.conn.ExecContext(ctx, statement, args...)
	return err
}

// execAll runs statements in order, up to the first that fails.
func (s *Server) execAll(ctx context.Context, statements ...string) error {
	return flavor.Execer(s.exec).Each(ctx, statements...)
}

// Flavor returns the server's flavor.
func (s *Server) Flavor() flavor.Flavor { return s.flavor }

// Querier returns the function that reads in this session.
func (s *Server) Querier() flavor.Querier { return s.read }

// CheckProduct returns ErrOtherProduct unless the external server is the same product as this host's.
func (s *Server) CheckProduct(own flavor.Flavor) error {
	if there, here := s.flavor.Product(), own.Product(); there != here {
		return fmt.Errorf("the source runs %s, but this host runs %s: %w", there, here, ErrOtherProduct)
	}
	return nil
}

// LockCutover takes a named lock on the external server until this session ends, so that only one
// cutover (moving its writes to or from the cluster) runs at a time.
func (s *Server) LockCutover(ctx context.Context) error {
	var got sql.NullInt64
	if err := s.conn.QueryRowContext(ctx, "SELECT GET_LOCK('ha.cutover', 0)").Scan(&got); err != nil {
		return err
	}
	if got.Int64 != 1 {
		return ErrCutover
	}
	return nil
}

// Sources returns the sources that the server replicates from, as host:port.
func (s *Server) Sources(ctx context.Context) ([]string, error) {
	return s.flavor.ActiveSources(ctx, s.read)
}

// IsReadOnly reports whether the server is read-only.
func (s *Server) IsReadOnly(ctx context.Context) (closed bool, err error) {
	return s.flavor.IsReadOnly(ctx, s.read)
}

// Executed returns all transactions that the server has committed.
func (s *Server) Executed(ctx context.Context) (gtid.Set, error) {
	return s.flavor.Committed(ctx, s.read)
}

// RequiredAcks returns how many acknowledgements a commit waits for (0 for none) and how many replicas
// acknowledge. It supports both the old and the new semi-sync variable names.
func (s *Server) RequiredAcks(ctx context.Context) (acks, replicas int, err error) {
	return s.flavor.RequiredAcks(ctx, s.read)
}

// ReadOnlyRules describes what CloseWrites needs and does.
func (s *Server) ReadOnlyRules() flavor.ReadOnlyRules { return s.flavor.ReadOnlyRules() }

// ExemptAccounts returns the accounts of clients that could still write after CloseWrites.
func (s *Server) ExemptAccounts(ctx context.Context) ([]string, error) {
	return s.flavor.ExemptAccounts(ctx, s.read)
}

// CountsApplied reports whether Executed includes the transactions that the server applies as a replica.
func (s *Server) CountsApplied(ctx context.Context) (bool, error) {
	return s.flavor.CountsApplied(ctx, s.read)
}

// CloseWrites makes the server read-only for all users. Commits in progress finish before it returns.
// After an error the server may be fully or partly read-only, which OpenWrites undoes.
func (s *Server) CloseWrites(ctx context.Context) error {
	err := s.flavor.MakeReadOnly(ctx, s.read, s.exec)
	if flavor.Is(err, flavor.LockTimeout) {
		err = fmt.Errorf("%w: see SHOW PROCESSLIST for a long statement or LOCK TABLES", ErrHeldOpen)
	}
	return err
}

// OpenWrites undoes CloseWrites, and reconnects if the session was lost.
func (s *Server) OpenWrites(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reopenTimeout)
	defer cancel()
	for {
		err := s.flavor.MakeWritable(ctx, s.read, s.exec)
		if err == nil || conn.IsServerError(err) {
			return err
		}
		if !wait.Sleep(ctx, 200*time.Millisecond) {
			return err
		}
		if again, failed := Connect(ctx, s.src); failed == nil {
			_ = s.Close()
			s.conn, s.db = again.conn, again.db
		}
	}
}

// reopenTimeout is how long OpenWrites retries.
const reopenTimeout = 15 * time.Second

// FollowFor makes the external server an asynchronous replica of src, replacing any channel that it had.
func (s *Server) FollowFor(ctx context.Context, src flavor.Source) error {
	if err := s.Leave(ctx); err != nil {
		return err
	}
	if err := s.flavor.DisableAcks(ctx, s.read, s.exec); err != nil {
		return err
	}
	return s.flavor.StartFollowing(ctx, s.read, s.exec, s.flavor.CreateChannel(src, nil), s.flavor.StartReplica(flavor.BothThreads))
}

// Leave stops replication and removes the channel.
func (s *Server) Leave(ctx context.Context) error {
	return s.execAll(ctx, s.flavor.StopReplica(flavor.BothThreads), s.flavor.ResetReplica())
}

// Await waits until the server has executed set, ctx ends, or the applier stops with an error.
func (s *Server) Await(ctx context.Context, set gtid.Set) error {
	for checked := time.Now(); ; {
		has, err := s.Executed(ctx)
		if err != nil || has.Contains(set) {
			return err
		}
		ended := !wait.Sleep(ctx, 5*time.Millisecond)
		if !ended && time.Since(checked) < time.Second {
			continue
		}
		checked = time.Now()
		why, stopped := s.replicationError(context.WithoutCancel(ctx))
		if ended || stopped {
			return fmt.Errorf("the server lacks %s: %w %s", set.Beyond(has), cmp.Or(ctx.Err(), flavor.ErrApplier), why)
		}
	}
}

// replicationError returns the last replication error and whether replication has stopped.
func (s *Server) replicationError(ctx context.Context) (why string, stopped bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return s.flavor.ReplicationError(ctx, s.read)
}

// CommitAs runs a statement that is encoded in the given character set.
func (s *Server) CommitAs(ctx context.Context, charset, collation, statement string) error {
	err := s.execAll(ctx, "SET character_set_client = "+charset+", collation_connection = "+collation, statement)
	return errors.Join(err, s.exec(ctx, "SET character_set_client = utf8mb4, collation_connection = utf8mb4_general_ci"))
}
