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

	"ha/coded"
	"ha/mysqlctl/conn"
)

// Visit logs in to the mysqld at the configured socket, whoever has started it, to look at
// it: with one session, and no file of the server is touched. Close ends it.
func Visit(ctx context.Context, cfg Config) (*Server, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*conn.ConnectTimeout)
	defer cancel()
	cfg.Visit = true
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
	s.pool, s.info = p, info
	s.upkept.Store(math.MaxInt64) // a visitor needs no connections for bad times
	return s, nil
}

// VisitChecks is Status that also waits for what Status reads in the background.
func (s *statusMonitor) VisitChecks(ctx context.Context) (Status, error) {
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

// settable are the checked variables that can be set right while mysqld runs, without any
// effect on what clients and replicas see.
var settable = []string{"sync_binlog", "innodb_flush_log_at_trx_commit", "binlog_error_action"}

// SetRight gives the variables that a Problem's code is about the value that ha starts
// mysqld with, and returns the statement; "": that is not for a server that runs.
func (s *statusMonitor) SetRight(ctx context.Context, code string) (string, error) {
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
	_, err = c.Conn.ExecContext(ctx, statement) // late it does no harm either
	p.Put(c, err == nil)
	if err != nil {
		return "", fmt.Errorf("%s: %w", statement, conn.OrDeadline(ctx, err))
	}
	return statement, s.syncBinlog(ctx)
}

// syncBinlog writes to the disk what the binary log has got so far, which with sync_binlog=1
// only the next commit would do. InnoDB does it each second by itself.
func (s *statusMonitor) syncBinlog(ctx context.Context) error {
	v, err := s.Globals(ctx, "log_bin_basename")
	if err != nil || v["log_bin_basename"] == "" {
		return err
	}
	files, err := filepath.Glob(globQuoted(v["log_bin_basename"]) + ".[0-9]*")
	if err != nil {
		return err
	}
	for _, name := range files[max(0, len(files)-2):] { // it may have begun another one just now
		if err := syncFile(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("sync the binary log: %w", err)
		}
	}
	return nil
}

// Settable says that SetRight can do something about a Problem.
func Settable(code string) bool {
	return slices.ContainsFunc(checks, func(c check) bool { return c.code == code && slices.Contains(settable, c.name) })
}

// RightAtStart says that a Problem is gone once an agent has started mysqld.
func RightAtStart(code string) bool {
	return slices.Contains([]string{
		coded.CodeGTIDOff, coded.CodeBinlogOff, coded.CodeBinlogFormat, coded.CodeSyncBinlog, coded.CodeFlushLog, coded.CodeSyncRelay,
		coded.CodeRelayRecovery, coded.CodeWaitPoint, coded.CodeWaitNoReplica, coded.CodeNoSemisync,
	}, code)
}
