package mysqlctl

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

const (
	clonePoll         = 200 * time.Millisecond
	workStep          = 10 * time.Millisecond // the least CPU time that counts as progress of a clone; an idle thread takes hours to use this much
	cloneQueryTimeout = 2 * time.Second       // timeout of each progress query
	cloneGrace        = 5 * time.Second       // a clone whose donor is dead takes 2.6 s to end after a KILL
	cloneStart        = 3 * time.Second       // how long cancelling a clone waits for the first data before it kills the statement
)

// clonePacket is the minimum max_allowed_packet of a donor and a recipient.
const clonePacket = 2 << 20

// allowClonePackets raises max_allowed_packet if it is below the minimum that CLONE requires.
func allowClonePackets(ctx context.Context, p *conn.Pool) error {
	c, err := p.Get(ctx)
	if err != nil {
		return err
	}
	var now int64
	err = c.Conn.QueryRowContext(ctx, "SELECT @@GLOBAL.max_allowed_packet").Scan(&now)
	if err == nil && now < clonePacket {
		_, err = c.Conn.ExecContext(ctx, fmt.Sprintf("SET GLOBAL max_allowed_packet = %d", clonePacket))
	}
	p.Put(c, err == nil)
	return err
}

// CloneProgress is the progress of a clone.
type CloneProgress = flavor.CloneProgress

// Clone copies the data of src into dataDir, which must not exist and whose parent mysqld must be
// able to write to. This server only drives the clone: it keeps running, and may be read-only and
// replicating. src.User needs BACKUP_ADMIN. limit is in bytes per second, rounded to whole MiB; 0
// means unlimited. progress, if not nil, is called about every 200 ms.
//
// The caller must remove the files of an interrupted clone. If ctx ends, the statement is killed once
// data has arrived or 3 s have passed. If the donor is dead, the kill takes up to 3 s more. If the donor
// is frozen, the statement cannot be killed (ErrAbandoned) and blocks every later clone on this server.
// A donor sometimes takes the kill for a network failure, and then waits five minutes for the clone to resume.
func (s *Cloner) Clone(ctx context.Context, src Source, dataDir string, limit int64, progress func(CloneProgress)) error {
	p, err := s.conn.connected()
	if err != nil {
		return err
	}
	fl, err := s.conn.flavorWith(flavor.CloneLoaded, "clone")
	if err != nil {
		return err
	}
	setup, clone := fl.CloneRemote(s.conn.cfg.donorByAddress(ctx, src), dataDir, limit)
	if err := s.conn.exec(ctx, setup); err != nil {
		return fmt.Errorf("clone: %w", err)
	}
	c, err := p.Get(ctx)
	if err != nil {
		return err
	}
	begun, end := s.cancelAfterFirstData(ctx)
	defer end()
	if err := s.runClone(ctx, begun, c, clone, progress); err != nil {
		if cause := cloneFailures[fl.ClassifyClone(err)]; cause != nil {
			err = fmt.Errorf("%w: %w", cause, err)
		}
		return fmt.Errorf("clone from %s:%d: %w", src.Host, src.Port, conn.OrDeadline(ctx, err))
	}
	return nil
}

// runClone runs a CLONE statement on the session c, reports its progress, and returns c to its pool. Canceling the
// second context (running) kills the statement.
func (s *Cloner) runClone(ctx, running context.Context, c *conn.Session, statement string, progress func(CloneProgress)) error {
	done := make(chan error, 1)
	go func() {
		keep, err := s.conn.execOn(running, c, cloneGrace, statement)
		c.Pool.Put(c, keep)
		done <- err
	}()
	return s.watchClone(ctx, done, s.withCPUTime(ctx, c.ID, progress))
}

// cloneFailures maps the classes of clone failure that may be temporary to this package's errors.
var cloneFailures = map[flavor.Class]error{
	flavor.AccessDenied:       ErrDenied,
	flavor.PrivilegeMissing:   ErrDenied,
	flavor.AccountLocked:      ErrLocked,
	flavor.PasswordExpired:    ErrExpired,
	flavor.PasswordMustChange: ErrExpired,
	flavor.TooManyConnections: ErrCloneBusy,
	flavor.UserLimit:          ErrCloneBusy,
	flavor.CloneBusy:          ErrCloneBusy,
	flavor.DiskFull:           ErrDiskFull,
}

// cancelAfterFirstData returns a context that delays the cancellation of ctx until the clone has received data or
// cloneStart has passed. A clone that is killed while its threads start may hang, and blocks the donor for minutes.
func (s *Cloner) cancelAfterFirstData(ctx context.Context) (context.Context, context.CancelFunc) {
	begun, end := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		defer end()
		limited, cancel := context.WithTimeout(begun, cloneStart)
		defer cancel()
		for {
			at, err := s.cloneProgress(limited)
			if err == nil && at.State == "In Progress" && at.Network > 0 || !wait.Sleep(limited, clonePoll) {
				return
			}
		}
	})
	return begun, func() {
		stop()
		end()
	}
}

// watchClone reports progress until the clone is done. If the server does not answer, it repeats the
// last value, so that the caller sees the stall.
func (s *Cloner) watchClone(ctx context.Context, done <-chan error, progress func(CloneProgress)) error {
	if progress == nil {
		return <-done
	}
	tick := time.NewTicker(clonePoll)
	defer tick.Stop()
	var at CloneProgress
	poll := func() {
		limited, cancel := context.WithTimeout(ctx, cloneQueryTimeout)
		defer cancel()
		if now, err := s.cloneProgress(limited); err == nil {
			at = now
		}
		progress(at)
	}
	for {
		select {
		case err := <-done:
			if err == nil {
				poll()
			}
			return err
		case <-tick.C:
			poll()
		}
	}
}

func (s *Cloner) cloneProgress(ctx context.Context) (CloneProgress, error) {
	return s.conn.flavor().CloneProgress(ctx, s.conn.read)
}

// withCPUTime wraps progress to add the CPU time of the clone's threads.
func (s *Cloner) withCPUTime(ctx context.Context, session uint64, progress func(CloneProgress)) func(CloneProgress) {
	if progress == nil {
		return nil
	}
	var done, before time.Duration
	return func(p CloneProgress) {
		limited, cancel := context.WithTimeout(ctx, cloneQueryTimeout)
		defer cancel()
		now, err := s.cpuTime(limited, session)
		switch {
		case err != nil:
		case now >= before+workStep:
			done += now - before
			before = now
		case now < before: // some of the threads have ended
			before = now
		}
		p.Work = done
		progress(p)
	}
}

// cpuTime returns the CPU time of a session's thread and of the threads that it has started.
func (s *Cloner) cpuTime(ctx context.Context, session uint64) (time.Duration, error) {
	var sum time.Duration
	pid := s.proc.PID()
	threads, err := s.conn.flavor().OSThreads(ctx, s.conn.read, session)
	for _, thread := range threads {
		// A thread that has ended, or a kernel without schedstat, counts as 0.
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/schedstat", pid, thread))
		ran, _, _ := strings.Cut(string(text), " ")
		ns, _ := strconv.ParseInt(ran, 10, 64)
		sum += time.Duration(ns)
	}
	return sum, err
}
