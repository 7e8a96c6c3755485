package mysqlctl

import (
	"bytes"
	"context"
	"errors"
	"os"
	"strings"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/memtable"
)

func initFileOf(socket string) string { return socket + ".init" }

// writeInitFile writes the statements that mysqld runs before it listens. The first ones create or repair
// the agent's account without a GTID. The statements of the user's init_file come next, because mysqld
// accepts only one init file. The last ones load the rows of MEMORY tables.
func (s *StartOptions) writeInitFile(ctx context.Context, fl flavor.Flavor, fill *memtable.Refill) (string, error) {
	userStatements, err := s.configuredInitFile(ctx, fl)
	if err != nil {
		return "", err
	}
	copied, err := s.files.beginCopied(fl)
	if err != nil {
		return "", err
	}
	file := initFileOf(s.cfg.Socket)
	_ = os.Remove(file) // a start that was killed may have left the file behind
	f, err := os.OpenFile(file, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if err := s.cfg.chown(file); err != nil {
		return "", err
	}
	statements := append([]string{flavor.SessionSetup(true), "SET SESSION sql_log_bin = 0"}, accountStatements(fl, s.cfg.Account)...)
	_, err = f.WriteString(strings.Join(append(statements, copied...), ";\n") + ";\n" + s.inheritedStatements() + userStatements +
		s.files.refillScript(fl, fill))
	return file, errors.Join(err, f.Close())
}

// configuredInitFile returns the statements of the user's init_file. They run as they would without
// ha, but are not logged: a replica would otherwise gain an errant GTID at each start. An error in
// them also skips the MEMORY table rows that follow. An unreadable file does not prevent the start.
func (s *StartOptions) configuredInitFile(ctx context.Context, fl flavor.Flavor) (string, error) {
	_ = os.Remove(initResultOf(s.cfg.Socket))
	options, err := configured(ctx, s.cfg)
	name := options.Text("init_file")
	if err != nil || name == "" || name == os.DevNull {
		return "", err
	}
	text, err := os.ReadFile(s.files.inDir(name))
	if err != nil {
		s.log.Warn("cannot read the server's init_file; skipping it", "err", err)
		return "", writeInitResult(s.cfg.Socket, initUnreadable)
	}
	if err := writeInitResult(s.cfg.Socket, initPending); err != nil {
		return "", err
	}
	return flavor.SessionDefaults() + ";\n" + fl.EndInitFile(string(bytes.TrimPrefix(text, []byte("\xef\xbb\xbf")))) + flavor.MarkInitDone + ";\n", nil
}

// accountStatements returns the statements that create or repair the agent's account.
func accountStatements(fl flavor.Flavor, acc Account) []string {
	return fl.AgentAccount(hashedLogin(fl, acc.User, acc.Password), acc.Extra)
}
