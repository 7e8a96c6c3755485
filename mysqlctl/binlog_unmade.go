package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// createsDatabase matches the statement, behind comments too.
var createsDatabase = regexp.MustCompile(`(?is)^\s*(/\*.*?\*/\s*)*create\s+(database|schema)\s`)

// schemaDir is the directory of a schema; "" for a name with letters that are not in ASCII.
func schemaDir(name string) string {
	var b strings.Builder
	for _, c := range name {
		switch {
		case c > 0x7f:
			return ""
		case c == '_' || c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z':
			b.WriteRune(c)
		default:
			fmt.Fprintf(&b, "@%04x", c)
		}
	}
	return b.String()
}

// removeUnmade removes what a CREATE DATABASE leaves behind that was cut off the binary
// log: before MySQL 9 its directory stays, and the next CREATE DATABASE of that name fails,
// which would stop the applier. Only an empty directory goes, and only if there is no such
// schema.
func (s *binaryLogs) removeUnmade(ctx context.Context) {
	s.unmadeMu.Lock()
	names := s.unmade
	s.unmade = nil
	s.unmadeMu.Unlock()
	for _, name := range names {
		var there int
		err := s.conn.readOne(ctx, []any{&there}, "SELECT COUNT(*) FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = ?", name)
		if dir := schemaDir(name); err == nil && there == 0 && dir != "" {
			err = os.Remove(filepath.Join(s.cfg.DataDir, dir))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Warn("a database that was never made may have left its directory behind", "database", name, "err", err)
		}
	}
}
