package uninstall

import (
	"context"
	"path/filepath"
	"regexp"

	"ha/commands/takeover"
	"ha/internal/coded"
	"ha/internal/systemctl"
)

const agentUnit = takeover.AgentUnit

var defaultsFileArg = regexp.MustCompile(`--defaults-file=(\S+)`)

// findUnit finds the server's own service and the my.cnf that it reads.
func (u *Uninstall) findUnit(ctx context.Context) (err error) {
	for _, name := range []string{takeover.FormerUnit(&u.cfg), "mariadb.service", "mysql.service", "mysqld.service"} {
		if name == "" || systemctl.Property(ctx, name, "LoadState") != "loaded" {
			continue
		}
		s := readService(ctx, name)
		if err := s.checkCanRun(u.runningServer()); err != nil {
			return err
		}
		u.Unit = s.name
		read := []string{"/etc/my.cnf", "/etc/mysql/my.cnf"}
		if m := defaultsFileArg.FindStringSubmatch(s.execStart); m != nil {
			read = m[1:]
		}
		u.readOnlyInMyCnf = setsReadOnly(read)
		u.MyCnf, u.File, err = placeOptions(read, u.cfg.MySQL.DefaultsFile)
		return err
	}
	return coded.Refused(coded.CodeNotReady, "this host has no service that could run mysqld").
		WithHint("install or unmask mysql.service, mysqld.service or mariadb.service, and try again")
}

// startServer starts the server's own unit.
func (u *Uninstall) startServer(ctx context.Context) error {
	err := systemctl.Run(ctx, "start", u.Unit)
	if err == nil {
		return nil
	}
	log, where := "", "`journalctl -u "+u.Unit+"`"
	walk(u.MyCnf, 0, func(_, line string) {
		if o := optionIn(line); o.Name() == "log_error" {
			log = o.Text()
		}
	})
	if log != "" {
		if !filepath.IsAbs(log) {
			log = filepath.Join(u.cfg.MySQL.DataDir, log)
		}
		where = log + " and " + where
	}
	return coded.Failed("mysqld does not start: %w", err).
		WithHint("see the error log in %s, correct the options in %s, and run `ha uninstall` again", where, u.File)
}
