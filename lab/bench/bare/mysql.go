package bare

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/go-sql-driver/mysql"
)

// mySQL is the script for MySQL.
type mySQL struct{}

func (mySQL) options(s *Server) ([]string, error) {
	options := []string{
		"--gtid-mode=ON", "--enforce-gtid-consistency=ON", "--skip-replica-start", "--plugin-load-add=mysql_clone.so", "--loose-mysqlx=OFF",
	}
	if s.likeSandbox() {
		options = append(options, "--loose-innodb-log-writer-threads=ON", "--replica-parallel-workers=16")
	}
	return options, nil
}

func (mySQL) semisync() []string {
	return []string{
		"--super-read-only=ON", "--sync-relay-log=1", "--relay-log-recovery=OFF",
		"--plugin-load-add=semisync_source.so;semisync_replica.so", "--loose-rpl-semi-sync-replica-enabled=ON",
		"--loose-rpl-semi-sync-source-timeout=4294967295000",
	}
}

func (mySQL) follow(ctx context.Context, s, primary *Server) error {
	return s.Exec(ctx, source(primary), "START REPLICA")
}

func (mySQL) promote(ctx context.Context, rest []*Server) (*Server, error) {
	received := make([]string, len(rest))
	errs := make([]error, len(rest))
	var wg sync.WaitGroup
	for i, s := range rest {
		wg.Go(func() {
			errs[i] = s.Exec(ctx, "STOP REPLICA IO_THREAD")
			if errs[i] == nil {
				errs[i] = s.DB.QueryRowContext(ctx, "SELECT CONCAT_WS(',', NULLIF(RECEIVED_TRANSACTION_SET,''), NULLIF(@@gtid_executed,''))"+
					" FROM performance_schema.replication_connection_status").Scan(&received[i])
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	next, other := rest[0], rest[1]
	var first bool
	if err := next.DB.QueryRowContext(ctx, "SELECT GTID_SUBSET(?, ?)", received[1], received[0]).Scan(&first); err != nil {
		return nil, err
	}
	set := received[0]
	if !first {
		next, other, set = other, next, received[1]
	}
	set = strings.ReplaceAll(set, "\n", "")
	var timedOut int
	if err := next.DB.QueryRowContext(ctx, "SELECT WAIT_FOR_EXECUTED_GTID_SET(?, 30)", set).Scan(&timedOut); err != nil {
		return nil, err
	}
	wg.Go(func() {
		errs[0] = other.Exec(ctx, fmt.Sprintf("CHANGE REPLICATION SOURCE TO SOURCE_HOST='%s'", next.IP), "START REPLICA IO_THREAD")
	})
	errs[1] = next.Exec(ctx, "SET GLOBAL rpl_semi_sync_source_enabled=ON", "SET GLOBAL super_read_only=OFF", "SET GLOBAL read_only=OFF")
	wg.Wait()
	return next, errors.Join(errs...)
}

// rejoin clones the primary, because the server's own data may hold unacknowledged rows.
func (m mySQL) rejoin(ctx context.Context, b *Cluster, old, primary *Server) error {
	if err := primary.Exec(ctx, "STOP REPLICA", "RESET REPLICA ALL"); err != nil {
		return err
	}
	if err := errors.Join(b.copyTemplate(old), old.Start(ctx)); err != nil {
		return err
	}
	err := old.Exec(ctx, "SET GLOBAL super_read_only=OFF", "SET GLOBAL read_only=OFF",
		fmt.Sprintf("SET GLOBAL clone_valid_donor_list='%s:3306'", primary.IP),
		fmt.Sprintf("CLONE INSTANCE FROM repl@'%s':3306 IDENTIFIED BY 'repl'", primary.IP))
	var done *mysql.MySQLError
	if !errors.As(err, &done) || done.Number != 3707 { // the clone succeeded, but mysqld cannot restart itself
		return fmt.Errorf("clone: %w", err)
	}
	if err := old.Ended(ctx); err != nil {
		return err
	}
	if err := old.Start(ctx); err != nil {
		return err
	}
	return m.follow(ctx, old, primary)
}
