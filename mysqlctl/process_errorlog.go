package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/process"
)

const (
	// fileSink is the log component that writes to the file of --log-error.
	fileSink = "log_sink_internal"
	// warningsVerbosity is the lowest log_error_verbosity at which warnings are written.
	warningsVerbosity = 2
)

// ErrErrorLog means that mysqld does not write its shutdown messages to the log file that the agent reads.
var ErrErrorLog = errors.New("mysqld does not log shutdowns to the error log file that the agent reads")

// KeepErrorLog makes mysqld log the messages that [Process.AwaitStop] and [Process.ReleasedUnacked] need. It
// adds log_sink_internal to log_error_services, raises log_error_verbosity to include warnings, and follows a rotation.
func (s *Monitor) KeepErrorLog(ctx context.Context) error {
	fl, err := s.conn.runningFlavor()
	if err != nil || !fl.Has(flavor.ErrorLogComponents) {
		return err
	}
	verbosityName, sinksName := fl.Name(flavor.ErrorLogVerbosity), fl.Name(flavor.ErrorLogSinks)
	var path, services string
	var verbosity int
	if err := s.conn.readOne(ctx,
		[]any{&path, &services, &verbosity}, "SELECT @@global.log_error, @@global."+sinksName+", @@global."+verbosityName); err != nil {
		return err
	}
	if actual, err := os.Stat(path); err == nil {
		if expected, err := os.Stat(s.cfg.LogFile); err == nil && !os.SameFile(actual, expected) {
			return fmt.Errorf("%w: log_error is %s, not %s", ErrErrorLog, path, s.cfg.LogFile)
		}
	}
	if err := s.followRotation(ctx); err != nil {
		return fmt.Errorf("%w: reopen it after its rotation: %w", ErrErrorLog, err)
	}
	if verbosity < warningsVerbosity {
		if err := s.conn.exec(ctx, "SET GLOBAL "+verbosityName+" = ?", warningsVerbosity); err != nil {
			return fmt.Errorf("%w: raise log_error_verbosity: %w", ErrErrorLog, err)
		}
		s.log.Warn("raised log_error_verbosity, because the agent needs the warnings in mysqld's error log", "was", verbosity, "is", warningsVerbosity)
	}
	names := strings.FieldsFunc(services, func(r rune) bool { return r == ';' || r == ',' || r == ' ' })
	if slices.Contains(names, fileSink) {
		return nil
	}
	if err := s.proc.markStart(); err != nil {
		return fmt.Errorf("%w: %w", ErrErrorLog, err)
	}
	with := strings.Join(append(names, fileSink), "; ")
	if err := s.conn.exec(ctx, "SET GLOBAL "+sinksName+" = ?", with); err != nil {
		return fmt.Errorf("%w: add %s to log_error_services: %w", ErrErrorLog, fileSink, err)
	}
	s.log.Warn("added log_sink_internal to log_error_services, because the agent reads mysqld's error log file", "was", services, "is", with)
	return nil
}

// followRotation makes mysqld reopen its logs if the error log has been replaced. Debian's logrotate asks for that only
// while the package's own unit runs.
func (s *Monitor) followRotation(ctx context.Context) error {
	open, unknown := os.Stat(fmt.Sprintf("/proc/%d/fd/2", s.proc.PID()))
	named, err := os.Stat(s.cfg.LogFile)
	if unknown != nil || !open.Mode().IsRegular() || err == nil && os.SameFile(open, named) {
		return nil
	}
	if err := s.proc.markStart(); err != nil { // it also creates the file, which mysqld may be unable to
		return err
	}
	return s.conn.exec(ctx, "FLUSH NO_WRITE_TO_BINLOG ERROR LOGS, SLOW LOGS, GENERAL LOGS")
}

// markStart appends a startup line for the running mysqld to the error log file, unless the file has
// one already. That line separates this process's messages from those of earlier processes.
func (s *Process) markStart() error {
	pid := s.PID()
	if process.StartLogged(s.cfg.LogFile, pid) {
		return nil
	}
	f, err := s.openLog()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%s 0 [Note] [ha] %s enabled for mysqld starting as process %d\n",
		time.Now().UTC().Format("2006-01-02T15:04:05.000000Z"), fileSink, pid)
	return errors.Join(err, f.Close())
}

// ReleasedUnacked reports whether mysqld's last shutdown returned OK to commits that no replica had
// acknowledged. Those commits are in this server's binary log.
func (s *Process) ReleasedUnacked() bool { return process.ForcedSemiSyncShutdown(s.cfg.LogFile) }

// WasStopped returns who requested mysqld's last shutdown, or "" if the error log shows no such request.
func (s *Process) WasStopped() string { return process.StoppedBy(s.cfg.LogFile) }

// AwaitStop waits until mysqld gets a SHUTDOWN, RESTART or SIGTERM, and within a millisecond returns who
// sent it. mysqld then takes seconds to exit and may return OK to unacknowledged commits meanwhile. It
// returns "" if mysqld exits without a request, ctx ends, or this Server made the request.
func (s *Process) AwaitStop(ctx context.Context) (by string) {
	p := s.current.Load()
	if p == nil || !p.Alive() {
		return ""
	}
	return p.AwaitStop(ctx, s.cfg.LogFile, s.cfg.Socket, s.cfg.Account.User)
}
