package mysqlctl

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"

	"ha/mysqlctl/flavor"
)

func initFileOf(socket string) string { return socket + ".init" }

// writeInitFile writes the statements that mysqld runs before it listens: they make and
// repair the agent's own account, without a GTID. Behind them come those of the init_file
// that the server is configured with, as mysqld takes one file only, and the rows of
// MEMORY tables.
func (s *startOptions) writeInitFile(ctx context.Context, fl flavor.Flavor, fill *Refill) (string, error) {
	theirs, err := s.configuredInitFile(ctx)
	if err != nil {
		return "", err
	}
	file := initFileOf(s.cfg.Socket)
	_ = os.Remove(file) // of a start that was killed
	f, err := os.OpenFile(file, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if err := s.cfg.chown(file); err != nil {
		return "", err
	}
	statements := append([]string{flavor.SessionSetup(true), "SET SESSION sql_log_bin = 0"}, accountStatements(fl, s.cfg.Account)...)
	_, err = f.WriteString(strings.Join(statements, ";\n") + ";\n" + s.inheritedStatements() + theirs + refillStatements(fill))
	return file, err
}

// configuredInitFile returns the statements of the server's own init_file. They run as
// they would without ha, but for the binary log: on a replica a GTID of its own would
// make it differ from its primary at each start. An error in them ends the rows of MEMORY
// tables behind them as well. One that cannot be read keeps no server down.
func (s *startOptions) configuredInitFile(ctx context.Context) (string, error) {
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
	return flavor.SessionDefaults() + ";\n" + ended(string(bytes.TrimPrefix(text, []byte("\xef\xbb\xbf")))), nil
}

// ended puts an end to the last statement of an init_file: mysqld takes it without, where
// nothing follows. One that has an end is followed by an empty one.
func ended(text string) string {
	return text + "\nDELIMITER " + statementEnd + "\n" + statementEnd + "\nDELIMITER ;\n"
}

// accountStatements returns the statements that create or repair the agent's account.
func accountStatements(fl flavor.Flavor, acc Account) []string {
	return fl.AgentAccount(hashedLogin(fl, acc.User, acc.Password), acc.Extra)
}
