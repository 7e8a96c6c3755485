package mysqlctl

import (
	"context"
	"database/sql"
	"fmt"
	"time"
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
func allowClonePackets(ctx context.Context, p *pool) error {
	c, err := p.get(ctx)
	if err != nil {
		return err
	}
	var now int64
	err = c.conn.QueryRowContext(ctx, "SELECT @@GLOBAL.max_allowed_packet").Scan(&now)
	if err == nil && now < clonePacket {
		_, err = c.conn.ExecContext(ctx, fmt.Sprintf("SET GLOBAL max_allowed_packet = %d", clonePacket))
	}
	p.put(c, err == nil)
	return err
}

// CloneProgress is how far a clone has come. Bytes are those of all stages.
type CloneProgress struct {
	Stage    string `json:"stage"` // DROP DATA, FILE COPY, PAGE COPY, REDO COPY, FILE SYNC, RESTART, RECOVERY
	State    string `json:"state"` // In Progress, Completed, Failed, Not Started
	Estimate int64  `json:"estimate"`
	Done     int64  `json:"done"`
	Network  int64  `json:"network"`
	Speed    int64  `json:"speed"` // bytes per second now
	// Work is the processor time of the threads that copy, in steps of [workStep] or more. It grows
	// while they make files, or sync them, one after the other: no bytes come then. While they
	// wait for the donor it stands still, but for one step that they had nearly done.
	Work time.Duration `json:"-"`
}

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
func (s *Server) Clone(ctx context.Context, src Source, dataDir string, limit int64, progress func(CloneProgress)) error {
	s.mu.Lock()
	has := s.info.hasClone
	s.mu.Unlock()
	p, err := s.connected()
	if err != nil {
		return err
	}
	if !has {
		return fmt.Errorf("%w: the clone plugin is not loaded", ErrUnsupported)
	}
	donor := fmt.Sprintf("%s:%d", src.Host, src.Port)
	// Tuning by itself it would try out how many threads are fastest.
	tune := "ON"
	if limit > 0 {
		tune = "OFF"
	}
	mib := (limit + 1<<20 - 1) >> 20
	if err := s.exec(ctx, fmt.Sprintf("SET GLOBAL clone_valid_donor_list = %s, GLOBAL clone_max_data_bandwidth = %d, GLOBAL clone_autotune_concurrency = %s",
		quote(donor), mib, tune)); err != nil {
		return fmt.Errorf("clone: %w", err)
	}
	c, err := p.get(ctx)
	if err != nil {
		return err
	}
	require := "REQUIRE SSL"
	if src.NoTLS {
		require = "REQUIRE NO SSL"
	}
	begun, end := s.onceItFlows(ctx)
	defer end()
	progress = s.withWork(ctx, c.id, progress)
	done := make(chan error, 1)
	go func() {
		keep, err := s.execOn(begun, c, cloneGrace, fmt.Sprintf("CLONE INSTANCE FROM %s@%s:%d IDENTIFIED BY %s DATA DIRECTORY = %s %s",
			quote(src.User), quote(src.Host), src.Port, quote(src.Password), quote(dataDir), require))
		p.put(c, keep)
		done <- err
	}()
	if err := s.watchClone(ctx, done, progress); err != nil {
		return fmt.Errorf("clone from %s: %w", donor, orDeadline(ctx, refused(err)))
	}
	return nil
}

// onceItFlows ends when ctx does, but not before the clone that runs under it has got data.
// One that is KILLed while its threads are being started may never end, and leaves the
// donor waiting for minutes.
func (s *Server) onceItFlows(ctx context.Context) (context.Context, context.CancelFunc) {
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
func (s *Server) watchClone(ctx context.Context, done <-chan error, progress func(CloneProgress)) error {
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

func (s *Server) cloneProgress(ctx context.Context) (CloneProgress, error) {
	var at CloneProgress
	err := s.read(ctx, func(rows *sql.Rows) error {
		at = CloneProgress{}
		for rows.Next() {
			var stage, state string
			var estimate, done, network, speed int64
			if err := rows.Scan(&stage, &state, &estimate, &done, &network, &speed); err != nil {
				return err
			}
			at.Estimate += estimate
			at.Done += done
			at.Network += network
			if state != "Not Started" {
				at.Stage, at.State, at.Speed = stage, state, speed
			}
		}
		return nil
	}, "SELECT STAGE, STATE, ESTIMATE, DATA, NETWORK, DATA_SPEED FROM performance_schema.clone_progress ORDER BY BEGIN_TIME IS NULL, BEGIN_TIME")
	return at, err
}
