package mysqlctl

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
)

// ackTimeout is how long a commit waits for acknowledgements before MySQL gives
// up by itself, in milliseconds: 49,710 days, the greatest value it takes.
const ackTimeout = 4294967295000

// relayLogSize is that of a relay log file, in bytes, unless Options say otherwise. When
// the applier is through with one it removes it, and the receiver acknowledges nothing
// meanwhile: 0.4 ms for each MB. The default is that of a binary log: 1 GB.
const relayLogSize = 32 << 20

// installed returns the words of the installed binary, which is asked each time:
// a package upgrade may have changed it since.
func (s *Server) installed(ctx context.Context) (dialect, error) {
	version, err := InstalledVersion(ctx, s.cfg.Mysqld)
	if err != nil {
		return dialect{}, err
	}
	return dialectOf(version)
}

// InstalledVersion asks a mysqld binary for its version. Words may follow it.
func InstalledVersion(ctx context.Context, mysqld string) (string, error) {
	out, err := exec.CommandContext(ctx, mysqld, "--no-defaults", "--version").Output()
	if err != nil {
		return "", fmt.Errorf("%s --version: %w", mysqld, err)
	}
	_, version, _ := strings.Cut(string(out), "Ver ")
	return strings.TrimSpace(version), nil
}

func (s *Server) firstArgs() []string {
	args := []string{"--no-defaults"}
	if s.cfg.DefaultsFile != "" {
		args = []string{"--defaults-file=" + s.cfg.DefaultsFile}
	}
	if s.cfg.User != "" {
		args = append(args, "--user="+s.cfg.User)
	}
	return append(args, "--datadir="+s.cfg.DataDir)
}

func (s *Server) initCommand(ctx context.Context) *exec.Cmd {
	args, piped := s.userInitArgs()
	args = append(args, "--initialize-insecure", "--loose-mysqlx=OFF",
		"--skip-log-bin", // what it begins with is no transaction of its own
		"--init-file="+cmp.Or(s.cfg.Founding, "/dev/null"), // the first start runs the my.cnf's
		"--log-error="+s.cfg.LogFile,                       // the my.cnf may name one that cannot be written yet
		"--innodb-fast-shutdown=1",                         // no server starts on what was initialised with 2
	)
	return mysqldCommand(ctx, s.cfg.Mysqld, args, piped)
}

// startArgs is the command line. What ha's promises rest on comes last, so that
// neither my.cnf nor Options can take it back.
func (s *Server) startArgs(d dialect, initFile string, w ownSettings) []string {
	c := s.cfg
	args := s.firstArgs()
	if c.DefaultsFile == "" {
		if d.atLeast(8, 0, 0) {
			args[0] = "--defaults-file=" + os.DevNull // with --no-defaults persisted variables do not hold
		}
		args = append(args, "--event-scheduler=OFF")
		// Where there are less than 32 processors MySQL 9 has commits write the redo
		// log themselves, and now and then all of them wait for 100 ms: none is woken up.
		args = append(args, "--loose-innodb-log-writer-threads=ON")
		if d.commitsInOrder() {
			// While all of its workers wait for the disk the applier looks for a free
			// one without a pause: with the usual 4 it took most of a processor.
			args = append(args, "--replica-parallel-workers=16")
		}
	}
	args = append(args, "--max-relay-log-size="+strconv.Itoa(relayLogSize))
	args = append(args, s.userArgs(d)...)
	args = append(args,
		"--socket="+c.Socket, "--pid-file="+c.PidFile, "--log-error="+c.LogFile,
		"--server-id="+strconv.FormatUint(uint64(w.ServerID), 10),
		"--super-read-only=ON", "--transaction-read-only=OFF",
		d.flag("--skip-replica-start", "--skip-slave-start"),
		"--gtid-mode=ON", "--enforce-gtid-consistency=ON",
		"--log-bin="+w.Binary.Base, "--log-bin-index="+w.Binary.Index, "--relay-log="+w.Relay.Base, "--relay-log-index="+w.Relay.Index,
		d.flag("--log-replica-updates=ON", "--log-slave-updates=ON"),
		"--loose-binlog-format=ROW",
		"--sync-binlog=1", "--innodb-flush-log-at-trx-commit=1",
		"--loose-binlog-expire-logs-auto-purge=OFF", // the agent purges: see TakePurging
		"--relay-log-recovery=OFF", "--sync-relay-log=1",
		d.flag("--replica-net-timeout=4", "--slave-net-timeout=4"),
		"--performance-schema=ON",
		"--loose-mysqlx=OFF",
		"--loose-"+d.semiSource()+"=OFF", "--loose-"+d.semiReplica()+"=OFF",
		fmt.Sprintf("--loose-%s=%d", d.semiSourceVar("timeout"), int64(ackTimeout)),
		"--loose-"+d.semiSourceVar("wait_point")+"=AFTER_SYNC",
		"--loose-"+d.waitNoReplica()+"=ON",
		"--init-file="+initFile,
	)
	for _, plugin := range d.plugins() {
		args = append(args, "--plugin-load-add="+plugin)
	}
	args = append(args, d.withoutOld()...)
	if c.Host != "" {
		args = append(args, "--bind-address="+c.bindAddress())
	}
	if c.Port != 0 {
		args = append(args, "--port="+strconv.Itoa(c.Port))
	}
	if !d.atLeast(8, 0, 0) { // files are not crash-safe; later versions know tables only
		return append(args, "--master-info-repository=TABLE", "--relay-log-info-repository=TABLE", "--ignore-db-dir=.ha") // copies on a mount point
	}
	// A server whose disk lost its last rows gets them back from the others: its own
	// server_id is on them, and by default the receiver would leave them out for ever.
	// 5.7 does not start with this and log_slave_updates.
	args = append(args, "--replicate-same-server-id=ON")
	if names := s.persisted(false); len(names) > 0 {
		args = append(args, "--persisted-globals-load=OFF")
	}
	return args
}
