package mysqlctl

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
)

// initFile is beside the socket: where mysqld can read, and the disk is not full.
func (s *Server) initFile() string { return initFileOf(s.cfg.Socket) }

func initFileOf(socket string) string { return socket + ".init" }

// writeInitFile writes the statements that mysqld runs before it listens: they make and
// repair the agent's own account, without a GTID. Behind them come those of the init_file
// that the server is configured with, as mysqld takes one file only, and the rows of
// MEMORY tables.
func (s *Server) writeInitFile(ctx context.Context, d dialect, fill *Refill) (string, error) {
	theirs, err := s.configuredInitFile(ctx)
	if err != nil {
		return "", err
	}
	file := s.initFile()
	_ = os.Remove(file) // of a start that was killed
	f, err := os.OpenFile(file, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if err := s.giveAway(file); err != nil {
		return "", err
	}
	_, err = f.WriteString(strings.Join(accountStatements(d, s.cfg.Account), ";\n") + ";\n" + s.inheritedStatements() + theirs + refillStatements(fill))
	return file, err
}

// configuredInitFile returns the statements of the server's own init_file. They run as
// they would without ha, but for the binary log: on a replica a GTID of its own would
// make it differ from its primary at each start. An error in them ends the rows of MEMORY
// tables behind them as well. One that cannot be read keeps no server down.
func (s *Server) configuredInitFile(ctx context.Context) (string, error) {
	options, err := configured(ctx, s.cfg)
	name := options["init_file"]
	if err != nil || name == "" {
		return "", err
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(s.cfg.DataDir, name)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		s.log.Warn("the server's init_file is left out", "err", err)
		return "", nil
	}
	return inheritStatement() + ";\n" + ended(string(bytes.TrimPrefix(text, []byte("\xef\xbb\xbf")))), nil
}

// ended puts an end to the last statement of an init_file: mysqld takes it without, where
// nothing follows. One that has an end is followed by an empty one.
func ended(text string) string {
	return text + "\nDELIMITER " + statementEnd + "\n" + statementEnd + "\nDELIMITER ;\n"
}

// accountStatements make the agent's own account, one per line. They name what
// the agent does; a person's root may do more.
func accountStatements(d dialect, acc Account) []string {
	who := quote(acc.User) + "@'localhost'"
	identified := d.identified(acc.Password)
	statements := []string{
		sessionStatement(true),
		"SET SESSION sql_log_bin = 0",
		"CREATE USER IF NOT EXISTS " + who + " " + identified,
		"ALTER USER " + who + " " + identified + " REQUIRE NONE " + d.limits() + " ACCOUNT UNLOCK",
	}
	static := "SELECT, SHOW VIEW, TRIGGER, SUPER, PROCESS, RELOAD, SHUTDOWN, LOCK TABLES, CREATE USER, REPLICATION CLIENT, REPLICATION SLAVE, EVENT"
	if d.hasDynamicPrivileges() {
		statements = append(statements,
			"GRANT BACKUP_ADMIN, CLONE_ADMIN, REPLICATION_SLAVE_ADMIN, SYSTEM_VARIABLES_ADMIN, SESSION_VARIABLES_ADMIN, "+
				"CONNECTION_ADMIN, SERVICE_CONNECTION_ADMIN, SYSTEM_USER, BINLOG_ADMIN, "+d.definerPrivileges()+" ON *.* TO "+who+" WITH GRANT OPTION")
	}
	if d.atLeast(8, 0, 27) { // authentication_policy may ask for a second factor
		statements = append(statements, "GRANT AUTHENTICATION_POLICY_ADMIN ON *.* TO "+who)
	}
	statements = append(statements,
		"GRANT "+static+" ON *.* TO "+who+" WITH GRANT OPTION",
		"GRANT SELECT ON performance_schema.* TO "+who,
		"GRANT SELECT ON mysql.* TO "+who,
		"GRANT ALL ON ha.* TO "+who)
	for _, extra := range acc.Extra {
		statements = append(statements, "GRANT "+extra+" TO "+who+" WITH GRANT OPTION")
	}
	return statements
}
