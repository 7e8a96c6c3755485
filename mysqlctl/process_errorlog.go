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

// ErrErrorLog means that mysqld does not write what the agent needs to the file that the agent reads.
var ErrErrorLog = errors.New("the agent would not see a shutdown in mysqld's error log")

// KeepErrorLog makes mysqld write what [Server.AwaitStop] and [Server.ReleasedUnacked] look for: it adds the
// file sink to log_error_services, and raises log_error_verbosity to warnings. Other sinks stay.
func (s *statusMonitor) KeepErrorLog(ctx context.Context) error {
	fl, err := s.conn.flavor()
	if err != nil || !fl.Has(flavor.ErrorLogComponents) {
		return err
	}
	verbosityName, sinksName := fl.Name(flavor.ErrorLogVerbosity), fl.Name(flavor.ErrorLogSinks)
	var path, services string
	var verbosity int
	if err := s.conn.readOne(ctx, []any{&path, &services, &verbosity}, "SELECT @@global.log_error, @@global."+sinksName+", @@global."+verbosityName); err != nil {
		return err
	}
	if theirs, err := os.Stat(path); err == nil {
		if ours, err := os.Stat(s.cfg.LogFile); err == nil && !os.SameFile(theirs, ours) {
			return fmt.Errorf("%w: log_error is %s, not %s", ErrErrorLog, path, s.cfg.LogFile)
		}
	}
	if verbosity < warningsVerbosity {
		if err := s.conn.exec(ctx, "SET GLOBAL "+verbosityName+" = ?", warningsVerbosity); err != nil {
			return fmt.Errorf("%w: raise log_error_verbosity: %w", ErrErrorLog, err)
		}
		s.log.Warn("log_error_verbosity raised: the agent reads warnings in mysqld's error log", "was", verbosity, "is", warningsVerbosity)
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
	s.log.Warn("log_error_services extended: the agent reads mysqld's error log", "was", services, "is", with)
	return nil
}

// markStart writes the line that separates this mysqld's messages from those of earlier ones, if
// mysqld has written it to another sink.
func (s *serverProcess) markStart() error {
	pid := s.PID()
	if process.StartLogged(s.cfg.LogFile, pid) {
		return nil
	}
	f, err := s.openLog()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%s 0 [Note] [ha] %s enabled for mysqld starting as process %d\n", time.Now().UTC().Format("2006-01-02T15:04:05.000000Z"), fileSink, pid)
	return errors.Join(err, f.Close())
}

// ReleasedUnacked reports whether the last mysqld on these data was shut down and returned OK to unacknowledged
// commits as a result. Those commits are in its binary log.
func (s *serverProcess) ReleasedUnacked() bool { return process.ForcedSemiSyncShutdown(s.cfg.LogFile) }

// WasStopped returns who shut down the last mysqld on these data, or "" if it was not shut down.
func (s *serverProcess) WasStopped() string { return process.StoppedBy(s.cfg.LogFile) }

// AwaitStop returns who requested a shutdown, within a millisecond of SHUTDOWN, RESTART or SIGTERM.
// mysqld then takes seconds to exit and may return OK to unacknowledged commits meanwhile. It returns
// "" if mysqld exits without a request, ctx ends, or this Server made the request.
func (s *serverProcess) AwaitStop(ctx context.Context) (by string) {
	p := s.current.Load()
	if p == nil || !p.Alive() {
		return ""
	}
	return p.AwaitStop(ctx, s.cfg.LogFile, s.cfg.Account.User)
}
