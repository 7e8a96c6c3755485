package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"ha/internal/platform"
	"ha/internal/selinux"
	"ha/internal/statefile"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/osuser"
	"ha/mysqlctl/process"
)

// readyPoll is how often Start tries to connect.
const readyPoll = 15 * time.Millisecond

// Initialize creates a new server in the data directory, which must be empty or missing (ErrNotEmpty).
// It takes about 3 s and leaves root@localhost without a password, for the operator to set. If it fails
// or ctx ends, it removes what it has written.
func (s *Server) Initialize(ctx context.Context) error {
	if err := s.discardUnfinished(); err != nil {
		return err
	}
	names, err := datadir.Contents(s.cfg.DataDir)
	if err != nil {
		return err
	}
	if len(names) > 0 {
		return fmt.Errorf("%w: %s", ErrNotEmpty, s.cfg.DataDir)
	}
	if err := datadir.MakePublicDir(filepath.Dir(s.cfg.DataDir)); err != nil {
		return err
	}
	if err := os.MkdirAll(s.cfg.DataDir, 0o750); err != nil {
		return err
	}
	if err := s.cfg.chown(s.cfg.DataDir); err != nil {
		return err
	}
	s.Files.labelNewData()
	log, err := s.Process.openLog()
	if err != nil {
		return err
	}
	defer log.Close()
	logEnd := fileSize(s.cfg.LogFile)
	recordOptions, err := s.Files.newDataOptions(ctx)
	if err != nil {
		return err
	}
	cmd, cleanUp, err := s.Options.initCommand(ctx)
	if err != nil {
		return err
	}
	defer cleanUp()
	marker := s.Files.inDir(initializingFile)
	if err := statefile.Initializing.At(marker).Write(nil); err != nil {
		return err
	}
	defer os.Remove(marker)
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	platform.SetParentDeathSignal(cmd.SysProcAttr, syscall.SIGKILL) // a partial data directory is useless
	out, err := cmd.CombinedOutput()
	if err != nil {
		cause := s.Options.initFailure(ctx, string(out), logEnd) // first, because the error log may be in the data directory
		_ = removeContents(s.cfg.DataDir)
		return s.cfg.blameConfinement(fmt.Errorf("initialise %s: %w: %w", s.cfg.DataDir, errors.Join(ctx.Err(), err), cause))
	}
	if err := recordOptions(); err != nil {
		return err
	}
	return s.Files.beginSettings(ctx)
}

// Start starts mysqld and returns when it answers queries from the agent's account. mysqld starts with
// super_read_only on, replication stopped and semi-sync off, and it outlives this process. Start returns
// ErrRunning if a mysqld already runs, and ErrExited with a quote from the error log if mysqld exits. If
// ctx ends first, mysqld keeps starting, and the caller should adopt or kill it.
//
// An init file creates the agent's account, or repairs it after a clone. It runs before the server
// listens and before super_read_only applies, and writes no GTID (tested on 9.7), so clients can
// never write.
func (s *Server) Start(ctx context.Context) error {
	s.starting.Lock()
	defer s.starting.Unlock()
	if plan := s.Files.rollback.Swap(nil); plan.valid() {
		return s.startRollingBack(ctx, plan)
	}
	return s.start(ctx, false)
}

// start does the work of Start. With truncate, mysqld rolls back the transactions that a crash left uncommitted.
func (s *Server) start(ctx context.Context, truncate bool) error {
	if err := s.Process.refuseIfRunning(); err != nil {
		return err
	}
	if ok, err := s.Initialized(); err != nil || !ok {
		return errors.Join(err, fmt.Errorf("%w: %s is not an initialized data directory", ErrNotRunning, s.cfg.DataDir))
	}
	fl, err := s.Options.installed(ctx)
	if err != nil {
		return err
	}
	userOpts, err := configured(ctx, s.cfg)
	if err != nil {
		return err
	}
	if err := refuseUnmanageable(fl, userOpts); err != nil {
		return err
	}
	if err := s.Process.refuseIfRunning(); err != nil { // reading the options has taken a while
		return err
	}
	s.Files.labelNewData()
	recordOptions, err := s.Files.newDataOptions(ctx)
	if err == nil {
		err = recordOptions()
	}
	if err != nil {
		return fmt.Errorf("record the options that the data need: %w", err)
	}
	w, err := s.Files.settings(userOpts) // first, because a copy is recognized by its missing identity
	if err == nil {
		err = s.Files.prepareIdentity(fl)
	}
	if err == nil {
		err = s.checkStoppedReplica(userOpts)
	}
	if err == nil {
		s.Files.checkStoppedPrimary(ctx)
		w = s.Files.withIdentity(w)
		err = s.Files.commitSettings(w)
	}
	if err != nil {
		return fmt.Errorf("start mysqld: %w", err)
	}
	fill, err := s.Tables.applicableRefill(s.Tables.refill.Swap(nil))
	if err != nil {
		return err
	}
	initFile, err := s.Options.writeInitFile(ctx, fl, fill)
	if err != nil {
		return err
	}
	if err := s.refills.recordRefill(fill); err != nil {
		return err
	}
	checkCutoff := s.Monitor.cutoffs.beforeStart(fl, w)
	if err := s.Process.refuseIfRunning(); err != nil { // the repairs would remove its socket and cut its relay log
		_ = os.Remove(initFile)
		return err
	}
	runRepairs(s.repairsBeforeStart(fl, w))
	args := s.Options.commandLine(fl, initFile, w, truncate)
	s.Options.logOverridden(userOpts, args)
	s.Primary.scheduler.set(s.cfg.DataDir, startsPaused(fl, userOpts))
	args = append(args, s.Options.expiryArgs(fl, args)...)
	err = s.launch(ctx, fl, args)
	if s.mayStartWithoutZone(err) {
		args = append(args, withoutZone)
		if _, err = s.Options.writeInitFile(ctx, fl, fill); err == nil {
			err = s.launch(ctx, fl, args)
		}
	}
	if option := s.Files.rollBackOption(fl, err); option != "" {
		s.log.Info("rolling back the transactions that were only prepared when the data were copied")
		if err = s.launch(ctx, fl, append(args, option)); errors.Is(err, ErrExited) {
			_, err = s.Options.writeInitFile(ctx, fl, fill)
		}
		if err == nil {
			err = s.launch(ctx, fl, args)
		}
	}
	if err != nil {
		return err
	}
	runRepairs(s.repairsAfterStart(ctx, fill))
	if err := s.checkStartedReplica(ctx); err != nil {
		return err
	}
	if err := checkCutoff(ctx); err != nil {
		return err
	}
	// Record now, before clients can write, whether the server is empty. If so, its binary log will hold all its data.
	s.Tables.startedUntouched.Store(s.Tables.untouched(ctx))
	info := s.Connections.lastInfo()
	s.log.Info("mysqld started", "pid", s.Process.PID(), "server_uuid", info.UUID, "version", info.Version)
	return nil
}

// launch runs mysqld with a complete command line, and waits until it answers queries.
func (s *Server) launch(ctx context.Context, fl flavor.Flavor, args []string) error {
	logEnd := fileSize(s.cfg.LogFile)
	proc, err := s.Process.spawn(args, environment(fl))
	if err != nil {
		_ = os.Remove(initFileOf(s.cfg.Socket))
		return err
	}
	s.Connections.setProcess(proc)
	if err := s.becomeReady(ctx, proc); err != nil {
		err = fmt.Errorf("start mysqld: %w: %s", err, process.LastErrorsSince(s.cfg.LogFile, logEnd))
		if errors.Is(err, ErrExited) {
			return s.cfg.blameConfinement(err)
		}
		return err
	}
	return nil
}

// openLog opens mysqld's error log for appending, and makes mysqld's user its owner.
func (s *Process) openLog() (*os.File, error) {
	out, err := os.OpenFile(s.cfg.LogFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o640)
	if err != nil {
		return nil, err
	}
	if err := s.cfg.chown(s.cfg.LogFile); err != nil {
		return nil, errors.Join(err, out.Close())
	}
	return out, nil
}

// environment returns mysqld's environment. If a variable appears twice, the later value counts.
func environment(fl flavor.Flavor) []string {
	parent := "MYSQLD_PARENT_PID=" + strconv.Itoa(os.Getpid()) // without this variable, mysqld refuses the RESTART statement
	return slices.Concat(fl.DefaultEnvironment(), os.Environ(), []string{parent, resolverOptions()})
}

// spawn starts mysqld as a child in its own session.
func (s *Process) spawn(args, env []string) (*process.Process, error) {
	out, err := s.openLog()
	if err != nil {
		return nil, err
	}
	defer out.Close()
	cmd := exec.Command(s.cfg.Mysqld, s.cfg.bindByAddress(args)...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Env = env
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if s.cfg.DieWithParent {
		platform.SetParentDeathSignal(cmd.SysProcAttr, syscall.SIGKILL)
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	proc, err := process.Watch(cmd.Process.Pid, cmd)
	if err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		return nil, err
	}
	return proc, nil
}

// becomeReady waits until mysqld answers queries, and opens the agent's connections.
func (s *Server) becomeReady(ctx context.Context, proc *process.Process) error {
	var last error
	for {
		select {
		case <-proc.Exited:
			_ = os.Remove(initFileOf(s.cfg.Socket))
			if other := s.Process.findRunning(); other != 0 {
				return lockedByOther(other) // the new mysqld exited because another mysqld holds the file locks
			}
			return ErrExited
		default:
		}
		// A connection may be refused at first, because the socket file of an earlier mysqld can still exist.
		if last = s.Connections.connect(ctx); last == nil {
			if other := process.ReadPIDFile(s.cfg.PidFile); other != proc.PID && other > 0 && process.IsServer(other, s.cfg.DataDir) {
				// Another mysqld started at the same time and holds the file locks. Kill the one started here, which
				// is waiting for the locks and would take over when the other exits.
				return errors.Join(lockedByOther(other), s.Kill(ctx))
			}
			return s.Binlogs.saveBase(ctx)
		}
		select {
		case <-proc.Exited:
		case <-ctx.Done():
			if why := context.Cause(ctx); errors.Is(why, context.DeadlineExceeded) {
				return errors.Join(why, last)
			}
			return errors.Join(ctx.Err(), last)
		case <-time.After(readyPoll):
		}
	}
}

func lockedByOther(pid int) error {
	return fmt.Errorf("%w: process %d came first and has locked the data directory", ErrRunning, pid)
}

// chown makes mysqld's user the owner of path, when the agent is root, and labels it for SELinux.
func (c Config) chown(path string) error {
	_ = selinux.LabelFile(path) // mysqld may be unconfined; otherwise it reports the file
	if c.User == "" || c.User == "root" || os.Geteuid() != 0 {
		return nil
	}
	u, err := osuser.Lookup(c.User)
	if err != nil {
		return err
	}
	return os.Chown(path, u.UID, u.GID)
}

func fileSize(path string) int64 {
	st, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return st.Size()
}
