package mysqlctl

import (
	"context"
	"fmt"
	"time"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

const (
	clonePoll   = 200 * time.Millisecond
	workStep    = 10 * time.Millisecond // a thread that only waits takes hours for as much
	cloneAnswer = 2 * time.Second       // bounds each question how far it is
	cloneGrace  = 5 * time.Second       // a clone whose donor is dead takes 2.6 s to end after a KILL
	cloneStart  = 3 * time.Second       // bounds how long one that has just begun is not KILLed
)

// clonePacket is the least max_allowed_packet of a donor and of a recipient.
const clonePacket = 2 << 20

// allowClonePackets raises max_allowed_packet where CLONE would refuse to work with it.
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

// CloneProgress is how far a clone has come.
type CloneProgress = flavor.CloneProgress

// Clone copies the data of src into dataDir, a directory that does not exist yet
// and whose parent mysqld may write to. This server only drives it: it goes on, and
// may be read-only and replicating. src.User needs BACKUP_ADMIN there. limit bounds
// the copy, in bytes per second, to whole MiB; 0: it is not bounded. progress, if not
// nil, is called about every 200 ms.
//
// A clone that was ended leaves its files: to remove them is the caller's. If ctx
// ends, the statement is KILLed, though not before data have come, or 3 s are over. That
// takes up to 3 s more with a dead donor; a frozen donor holds it (ErrAbandoned), and
// with it every later clone on this server.
func (s *cloner) Clone(ctx context.Context, src Source, dataDir string, limit int64, progress func(CloneProgress)) error {
	p, err := s.conn.connected()
	if err != nil {
		return err
	}
	fl, err := s.conn.flavorWith(flavor.CloneLoaded, "clone")
	if err != nil {
		return err
	}
	setup, clone := fl.CloneRemote(src, dataDir, limit)
	if err := s.conn.exec(ctx, setup); err != nil {
		return fmt.Errorf("clone: %w", err)
	}
	c, err := p.Get(ctx)
	if err != nil {
		return err
	}
	begun, end := s.onceItFlows(ctx)
	defer end()
	progress = s.withWork(ctx, c.ID, progress)
	done := make(chan error, 1)
	go func() {
		keep, err := s.conn.execOn(begun, c, cloneGrace, clone)
		p.Put(c, keep)
		done <- err
	}()
	if err := s.watchClone(ctx, done, progress); err != nil {
		if cause := cloneFailures[fl.ClassifyClone(err)]; cause != nil {
			err = fmt.Errorf("%w: %w", cause, err)
		}
		return fmt.Errorf("clone from %s:%d: %w", src.Host, src.Port, conn.OrDeadline(ctx, err))
	}
	return nil
}

// cloneFailures are the causes of a failed clone that may go away.
var cloneFailures = map[flavor.Class]error{
	flavor.AccessDenied:       ErrDenied,
	flavor.PrivilegeMissing:   ErrDenied,
	flavor.AccountLocked:      ErrLocked,
	flavor.PasswordExpired:    ErrExpired,
	flavor.PasswordMustChange: ErrExpired,
	flavor.TooManyConnections: ErrTaken,
	flavor.UserLimit:          ErrTaken,
	flavor.CloneBusy:          ErrTaken,
	flavor.DiskFull:           ErrDiskFull,
}

// onceItFlows ends when ctx does, but not before the clone that runs under it has got data.
// One that is KILLed while its threads are being started may never end, and leaves the
// donor waiting for minutes.
func (s *cloner) onceItFlows(ctx context.Context) (context.Context, context.CancelFunc) {
	begun, end := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		defer end()
		limited, cancel := context.WithTimeout(begun, cloneStart)
		defer cancel()
		for {
			at, err := s.cloneProgress(limited)
			if err == nil && at.State == "In Progress" && at.Network > 0 || !sleep(limited, clonePoll) {
				return
			}
		}
	})
	return begun, func() {
		stop()
		end()
	}
}

// watchClone tells how a clone goes until it is done. A server that does not answer has
// the last that it said told again: who watches sees that nothing comes.
func (s *cloner) watchClone(ctx context.Context, done <-chan error, progress func(CloneProgress)) error {
	if progress == nil {
		return <-done
	}
	tick := time.NewTicker(clonePoll)
	defer tick.Stop()
	var at CloneProgress
	look := func() {
		limited, cancel := context.WithTimeout(ctx, cloneAnswer)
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
				look()
			}
			return err
		case <-tick.C:
			look()
		}
	}
}

func (s *cloner) cloneProgress(ctx context.Context) (CloneProgress, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return CloneProgress{}, err
	}
	return fl.CloneProgress(ctx, s.conn.read)
}
