// This file inspects a mysqld that no agent manages, and corrects its durability variables.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

// Inspect logs in to any mysqld at the configured socket to inspect it. It uses one session and changes
// none of the server's files. The caller must Close the result.
func Inspect(ctx context.Context, cfg Config) (*Server, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*conn.ConnectTimeout)
	defer cancel()
	cfg.InspectOnly = true
	s := New(cfg, nil)
	p, err := conn.NewPool(nil, cfg.Socket, cfg.Account.User, cfg.Account.Password)
	if err != nil {
		return nil, err
	}
	info, err := readInfo(ctx, p)
	if err != nil {
		p.Close()
		return nil, conn.OrDeadline(ctx, err)
	}
	p.Flavor = info.Flavor
	s.Connections.pool, s.Connections.info = p, info
	s.Connections.replenished.Store(math.MaxInt64) // inspection needs no reserved connections
	return s, nil
}

// InspectStatus is like Status, but also reads the replication filters, which Status reads only in the background.
func (s *Monitor) InspectStatus(ctx context.Context) (Status, error) {
	st, err := s.Status(ctx)
	if err != nil || st.Waiting > 0 {
		return st, err
	}
	p, err := s.conn.connected()
	if err != nil {
		return st, err
	}
	s.readFilters(p)
	return s.Status(ctx)
}

// Flavor returns the flavor of the connected server.
func (s *Monitor) Flavor() flavor.Flavor { return s.conn.flavor() }

// settable lists the required variables that ha can correct with SET GLOBAL without affecting clients or replicas.
var settable = []string{"sync_binlog", "innodb_flush_log_at_trx_commit", "binlog_error_action"}

// FixProblem resets the variables that cause the Problem with this code to the values that ha requires. It
// returns the SET statement that it ran, or "" if the variables cannot be changed at run time.
func (s *Monitor) FixProblem(ctx context.Context, code string) (string, error) {
	var set []string
	for _, c := range checks {
		if c.code == code && slices.Contains(settable, c.name) {
			set = append(set, "GLOBAL "+c.name+" = "+c.want[0])
		}
	}
	if len(set) == 0 {
		return "", nil
	}
	p, err := s.conn.connected()
	if err != nil {
		return "", err
	}
	c, err := p.Get(ctx)
	if err != nil {
		return "", err
	}
	statement := "SET " + strings.Join(set, ", ")
	_, err = c.Conn.ExecContext(ctx, statement) // this SET does no harm if it finishes after ctx has ended
	p.Put(c, err == nil)
	if err != nil {
		return "", fmt.Errorf("%s: %w", statement, conn.OrDeadline(ctx, err))
	}
	return statement, s.syncBinlog(ctx)
}

// syncBinlog syncs the binary log, which sync_binlog=1 would do only at the next commit. InnoDB syncs
// its own log every second.
func (s *Monitor) syncBinlog(ctx context.Context) error {
	v, err := s.Globals(ctx, "log_bin_basename")
	if err != nil || v["log_bin_basename"] == "" {
		return err
	}
	files, err := filepath.Glob(fsutil.GlobQuoted(v["log_bin_basename"]) + ".[0-9]*")
	if err != nil {
		return err
	}
	for _, name := range files[max(0, len(files)-2):] { // the log may just have been rotated
		if err := syncFile(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("sync the binary log: %w", err)
		}
	}
	return nil
}

// Settable reports whether FixProblem can correct the Problem with this code.
func Settable(code string) bool {
	return slices.ContainsFunc(checks, func(c check) bool { return c.code == code && slices.Contains(settable, c.name) })
}

// FixedByRestart reports whether the Problem with this code disappears when an agent starts mysqld.
func FixedByRestart(code string) bool {
	return slices.Contains([]string{
		coded.CodeGTIDOff, coded.CodeBinlogOff, coded.CodeBinlogFormat, coded.CodeSyncBinlog, coded.CodeFlushLog, coded.CodeSyncRelay,
		coded.CodeRelayRecovery, coded.CodeWaitPoint, coded.CodeWaitNoReplica, coded.CodeNoSemisync,
	}, code)
}
