package mysqlctl

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"ha/mysqlctl/option"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
)

// relayLogSize is the default max_relay_log_size. The receiver acknowledges nothing while the applier
// deletes a finished file, which takes 0.4 ms per MB. MySQL's default is the binary log's size, 1 GB.
const relayLogSize = 32 << 20

// installed returns the flavor of the installed mysqld binary. It runs the binary on every call,
// because a package upgrade may have replaced it.
func (s *StartOptions) installed(ctx context.Context) (flavor.Flavor, error) {
	version, err := InstalledVersion(ctx, s.cfg.Mysqld)
	if err != nil {
		return nil, err
	}
	return detect.ForVersion(version)
}

// InstalledVersion returns the version that mysqld --version prints, with any text that follows the number.
func InstalledVersion(ctx context.Context, mysqld string) (string, error) {
	out, err := exec.CommandContext(ctx, mysqld, "--no-defaults", "--version").Output()
	if err != nil {
		return "", fmt.Errorf("%s --version: %w", mysqld, cmp.Or(ctx.Err(), err))
	}
	_, version, _ := strings.Cut(string(out), "Ver ")
	return strings.TrimSpace(version), nil
}

func (s *StartOptions) firstArgs() []string {
	args := []string{"--no-defaults"}
	if s.cfg.DefaultsFile != "" {
		args = []string{"--defaults-file=" + s.cfg.DefaultsFile}
	}
	if s.cfg.User != "" {
		args = append(args, "--user="+s.cfg.User)
	}
	return append(args, "--datadir="+s.cfg.DataDir)
}

// startArgs returns the command line. The options that ha's guarantees depend on come last, so that
// neither my.cnf nor Options can override them.
func (s *StartOptions) startArgs(fl flavor.Flavor, initFile string, w ownSettings) []string {
	return s.commandLine(fl, initFile, w, false)
}

// commandLine is like startArgs, but can also ask mysqld to truncate its binary log.
func (s *StartOptions) commandLine(fl flavor.Flavor, initFile string, w ownSettings, truncate bool) []string {
	c := s.cfg
	args := s.firstArgs()
	if c.DefaultsFile == "" && fl.Has(flavor.Persist) {
		args[0] = "--defaults-file=" + os.DevNull // --no-defaults would ignore persisted variables
	}
	args = append(args, s.defaultArgs(fl)...)
	args = append(args, "--max-relay-log-size="+strconv.Itoa(relayLogSize))
	own, inherited := s.userOptions()
	args = append(args, c.SharedArgs()...)
	args = append(args, s.userArgs(fl, own, inherited)...)
	args = append(args,
		"--socket="+c.Socket, "--pid-file="+c.PidFile, "--log-error="+c.LogFile,
		"--server-id="+strconv.FormatUint(uint64(w.ServerID), 10),
	)
	start := flavor.Startup{
		Logs: []string{"--log-bin=" + w.Binary.Base,
			"--log-bin-index=" + w.Binary.Index, "--relay-log=" + w.Relay.Base, "--relay-log-index=" + w.Relay.Index},
		Truncate:      truncate,
		InitFile:      initFile,
		SkipPersisted: len(s.files.persisted(false)) > 0,
	}
	if option.Parse(own).Text("tmpdir") == "" {
		start.TmpDir = c.DataDir
	}
	if c.Host != "" {
		start.Listen = append(start.Listen, "--bind-address="+c.bindAddress())
	}
	if c.Port != 0 {
		start.Listen = append(start.Listen, "--port="+strconv.Itoa(c.Port))
	}
	return append(args, fl.RequiredOptions(start)...)
}

// RepairScript returns the SQL that an operator can run to restore the agent's account. It is replicated,
// so running it on the primary repairs all members. The script contains the account's password hash.
func (s *StartOptions) RepairScript(ctx context.Context) (string, error) {
	fl, err := s.installed(ctx)
	if err != nil {
		return "", err
	}
	return strings.Join(accountStatements(fl, s.cfg.Account), ";\n") + ";\n", nil
}
