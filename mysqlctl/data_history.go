package mysqlctl

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// wholeTable is in schema ha where all data of the cluster came through the binary log,
// from the first row and account on: equal GTID sets mean equal data there, and a new
// server that replays all logs has all of them. It is a table, and not a row, so that it
// can be seen without a server; it travels with each copy and by replication.
const wholeTable = "whole"

// UnloggedHistory says whether data belong to a cluster, and it is not known that all of
// them came through the binary log from the beginning: rows may be older than
// gtid_mode=ON, or than the first log. No SQL.
func UnloggedHistory(dataDir string) bool {
	schema := filepath.Join(dataDir, "ha")
	if _, err := os.Stat(schema); err != nil {
		return false
	}
	_, err := os.Stat(filepath.Join(schema, wholeTable+".ibd"))
	return err != nil
}

// untouched says that there is nothing in the server but what a new one has, and ha's own:
// no schema, no account, no password of root's. What comes from now on is in the log.
func (s *tableData) untouched(ctx context.Context) bool {
	names, err := Contents(s.cfg.DataDir)
	if err != nil || slices.ContainsFunc(names, func(name string) bool {
		info, err := os.Stat(filepath.Join(s.cfg.DataDir, name))
		return err == nil && info.IsDir() && !strings.HasPrefix(name, "#") && !slices.Contains([]string{"mysql", "sys", "performance_schema", "ha"}, name)
	}) {
		return false
	}
	fl, err := s.conn.flavor()
	if err != nil {
		return false
	}
	others, err := fl.HasUserAccounts(ctx, s.conn.read, s.cfg.Account.User)
	return err == nil && !others
}
