package mysqlctl

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// ReplayServerID is what a server has to have as its server_id to replay: mysqld
// leaves out what carries its own.
const ReplayServerID = 1<<32 - 1

// Replayed says what PrepareReplay found.
type Replayed struct {
	Set     gtid.Set  // what the server has when it has replayed
	Files   int       // that it reads for that
	Reached bool      // a transaction at which it ends was found
	Last    time.Time // when the last wanted transaction was committed
	Torn    string    // the last log, if that ends within a transaction: it is left out
}

// PrepareReplay lays binary logs, in their order, compressed by PackLog or not, into the data directory of a server
// that has executed have and does not run, as its relay logs: then its own applier
// replays them, with all that it knows of formats, compression and parallel work, and
// leaves out what it has. What is not wanted is not copied, nor is a log of which it
// has all. ErrLogGap: they do not follow on have, or on each other; ErrPast: have is
// past until; ErrUnreadable: a log is damaged.
func (s *binaryLogs) PrepareReplay(ctx context.Context, have gtid.Set, logs []string, until binlog.Until) (Replayed, error) {
	r := Replayed{Set: have}
	if !until.GTID.IsEmpty() && have.Contains(until.GTID) {
		return r, fmt.Errorf("%s: %w", until.GTID, binlog.ErrPast)
	}
	var index strings.Builder
	var logged gtid.Set
	for _, name := range logs {
		if r.Reached {
			break
		}
		relay := fmt.Sprintf("relay-bin.%06d", r.Files+1)
		found, filled, reached, torn, err := binlog.CopyLog(ctx, name, filepath.Join(s.cfg.DataDir, relay), have, r.Set, until, &r.Last)
		if err != nil {
			return r, fmt.Errorf("%s: %w", filepath.Base(name), err)
		}
		logged = logged.Union(found)
		if gap := binlog.Unfollowed(have, found, filled, logged); gap != "" {
			return r, fmt.Errorf("%s: %w: %s", filepath.Base(name), binlog.ErrLogGap, gap)
		}
		r.Reached, r.Torn = reached, ""
		if torn {
			r.Torn = filepath.Base(name)
		}
		if have.Contains(found) {
			continue
		}
		r.Files, r.Set = r.Files+1, r.Set.Union(found)
		index.WriteString("./" + relay + "\n")
		if err := s.cfg.chown(filepath.Join(s.cfg.DataDir, relay)); err != nil {
			return r, err
		}
	}
	if r.Files == 0 {
		return r, nil
	}
	name := filepath.Join(s.cfg.DataDir, "relay-bin.index")
	if err := os.WriteFile(name, []byte(index.String()), 0o640); err != nil {
		return r, err
	}
	return r, s.cfg.chown(name)
}

// Replay applies what PrepareReplay has laid into the data directory before this
// server was started, and returns when all of want is executed. progress is told how
// many transactions are not yet. ErrApplier with its reason where one cannot be
// applied, or the applier has had none in work for as long as stall: one alone may
// take hours.
func (s *binaryLogs) Replay(ctx context.Context, want gtid.Set, stall time.Duration, progress func(left uint64)) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return fmt.Errorf("replay: %w", err)
	}
	for _, statement := range fl.Replay("relay-bin.000001") {
		if err == nil {
			err = s.conn.exec(ctx, statement)
		}
	}
	if err != nil {
		return fmt.Errorf("replay: %w", err)
	}
	var last gtid.Set
	for moved := time.Now(); ; {
		st, err := s.monitor.Status(ctx)
		if err != nil {
			return fmt.Errorf("replay: %w", err)
		}
		working, err := fl.Applying(ctx, s.conn.read)
		if err != nil {
			return fmt.Errorf("replay: %w", err)
		}
		progress(want.Minus(st.Executed).Count())
		if !st.Executed.Equal(last) || working {
			last, moved = st.Executed, time.Now()
		}
		if time.Since(moved) > stall {
			return fmt.Errorf("replay: %w: nothing to do for %s; not executed: %s", ErrApplier, stall, want.Minus(st.Executed))
		}
		if st.Executed.Contains(want) {
			break
		}
		if st.Replica == nil || st.Replica.SQLError.Number != 0 || st.Replica.SQLState != "Yes" {
			return fmt.Errorf("replay: %w: %s; not executed: %s", ErrApplier, reason(st.Replica), want.Minus(st.Executed))
		}
		if !sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("replay: %w", ctx.Err())
		}
	}
	if err := s.replica.StopApplier(ctx); err != nil {
		return fmt.Errorf("replay: %w", err)
	}
	return s.conn.execWhole(ctx, fl.ResetReplica())
}

// reason says why an applier stands.
func reason(r *ReplicaStatus) string {
	if r == nil {
		return "replication is not set up"
	}
	return fmt.Sprintf("applier %s, error %d %s", r.SQLState, r.SQLError.Number, r.SQLError.Text)
}
