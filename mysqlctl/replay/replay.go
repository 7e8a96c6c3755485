// Package replay has the applier of a temporary server apply binary logs, as a restore needs, and checks the result.
// Start at replay.go. Package backup chooses the logs.
package replay

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ha/internal/fsutil"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// ServerID is the server_id of a server that replays logs. It must differ from every server_id in those
// logs, because mysqld skips events that carry its own.
const ServerID = 1<<32 - 1

// acceptLoggedDDL turns off the checks that may have been off on the primary. The log does not say whether they were.
const acceptLoggedDDL = "SET GLOBAL log_bin_trust_function_creators = ON, GLOBAL innodb_strict_mode = OFF"

// Replayer replays binary logs on one server.
type Replayer struct {
	server  *mysqlctl.Server
	applier mysqlctl.Applier
	dataDir string
	log     *slog.Logger
}

// New returns a Replayer for a server, which need not be running yet.
func New(server *mysqlctl.Server) *Replayer {
	applier := server.Applier()
	return &Replayer{server: server, applier: applier, dataDir: server.Config().DataDir, log: applier.Log()}
}

// Prepared describes the logs that Prepare has copied for replay.
type Prepared struct {
	Set     gtid.Set  // the executed set after the replay
	Files   int       // number of logs to replay
	Reached bool      // the stop point was found
	Stop    time.Time // when the transaction at the stop point was committed
	Last    time.Time // when the last wanted transaction was committed
	Torn    string    // the name of the last log if it ends in a partial transaction; that transaction is skipped
	Known   gtid.Set  // the GTIDs in the logs and in their Previous_gtids events
}

// Prepare copies binary logs, which may be compressed, into the data directory of a stopped server
// as relay logs, so that the server's own applier can replay them. The parameter have is the server's
// executed GTID set. Logs that hold only executed transactions, and transactions after the stop point
// until, are left out. It returns ErrGap if transactions are missing before or between the logs,
// ErrPastTarget if the server is already past the stop point, and ErrUnreadable if a log is damaged.
func (s *Replayer) Prepare(ctx context.Context, have gtid.Set, logs []string, until binlog.Until) (Prepared, error) {
	r := Prepared{Set: have}
	if !until.GTID.IsEmpty() && have.Contains(until.GTID) {
		return r, fmt.Errorf("%s: %w", until.Transaction(), binlog.ErrPastTarget)
	}
	var index strings.Builder
	var logged gtid.Set
	for _, name := range logs {
		if r.Reached {
			break
		}
		relay := relayName(r.Files + 1)
		log, err := binlog.CopyUntil(ctx, name, filepath.Join(s.dataDir, relay), have, r.Set, until, &r.Last)
		if err != nil {
			return r, fmt.Errorf("%s: %w", filepath.Base(name), err)
		}
		logged, r.Known = logged.Union(log.Found), r.Known.Union(log.Previous).Union(log.Found)
		if gap := binlog.MissingBefore(have, log.Found, log.Filled, logged); gap != "" {
			return r, fmt.Errorf("%s: %w: %s", filepath.Base(name), binlog.ErrGap, gap)
		}
		r.Reached = log.Reached
		r.Stop = log.Stop
		r.Torn = ""
		if log.Torn {
			r.Torn = filepath.Base(name)
		}
		if have.Contains(log.Found) {
			continue
		}
		r.Files, r.Set = r.Files+1, r.Set.Union(log.Found)
		index.WriteString("./" + relay + "\n")
		if err := s.applier.Chown(filepath.Join(s.dataDir, relay)); err != nil {
			return r, err
		}
	}
	if r.Files == 0 {
		return r, nil
	}
	end := filepath.Join(s.dataDir, relayName(r.Files+1))
	if err := binlog.WriteEnd(filepath.Join(s.dataDir, relayName(r.Files)), end); err != nil {
		return r, fmt.Errorf("write the last relay log: %w", err)
	}
	if err := s.applier.Chown(end); err != nil {
		return r, err
	}
	index.WriteString("./" + relayName(r.Files+1) + "\n")
	return r, s.writeIndex(index.String())
}

func (s *Replayer) writeIndex(text string) error {
	name := filepath.Join(s.dataDir, "relay-bin.index")
	if err := os.WriteFile(name, []byte(text), 0o640); err != nil {
		return err
	}
	return s.applier.Chown(name)
}

func relayName(number int) string { return fmt.Sprintf("relay-bin.%06d", number) }

// Apply applies the logs that Prepare copied before this server started, until the GTID set want
// is executed. It calls progress with the number of remaining transactions. It returns ErrApplier if a
// transaction fails or the applier is idle for longer than stall. A single transaction may take hours.
func (s *Replayer) Apply(ctx context.Context, want gtid.Set, stall time.Duration, progress func(left uint64)) error {
	fl := s.applier.Flavor()
	if err := s.applier.Exec(ctx, acceptLoggedDDL); err != nil {
		return fmt.Errorf("replay: %w", err)
	}
	check, err := s.newCheck(ctx)
	if err != nil {
		return fmt.Errorf("replay: %w", err)
	}
	memory := memoryFilter{Replayer: s}
	if err := memory.start(ctx); err != nil {
		return fmt.Errorf("replay: %w", err)
	}
	var last gtid.Set
	for moved := time.Now(); ; {
		st, err := s.server.Monitor.Status(ctx)
		if err != nil {
			return fmt.Errorf("replay: %w", err)
		}
		working, err := fl.Applying(ctx, s.applier.Querier())
		if err != nil {
			return fmt.Errorf("replay: %w", err)
		}
		progress(want.Beyond(st.Executed).Count())
		if !st.Executed.Equal(last) || working {
			last, moved = st.Executed, time.Now()
		}
		if time.Since(moved) > stall {
			return fmt.Errorf("replay: %w: the replication SQL thread has been idle for %s; not executed: %s",
				mysqlctl.ErrApplier, stall, want.Beyond(st.Executed))
		}
		failed := st.Replica != nil && st.Replica.SQLError.Number != 0
		if st.Executed.Contains(want) && !failed {
			break
		}
		if failed || st.Replica == nil || st.Replica.SQLState != "Yes" {
			if err := check.stopped(ctx); err != nil {
				return fmt.Errorf("replay: %w", err)
			}
			if err := memory.resume(ctx); err != nil {
				return fmt.Errorf("replay: %w; not executed: %s", err, want.Beyond(st.Executed))
			}
			moved = time.Now()
		}
		if !wait.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("replay: %w", ctx.Err())
		}
	}
	if err := s.applier.Stop(ctx); err != nil {
		return fmt.Errorf("replay: %w", err)
	}
	if err := check.finished(ctx); err != nil {
		return fmt.Errorf("replay: %w", err)
	}
	return s.applier.ExecUninterrupted(ctx, fl.ResetReplica())
}

// ApplyNext applies one more transaction on a running server whose replay has stopped just before it. have is the
// set that was replayed, and log is the binary log that holds the transaction.
func (s *Replayer) ApplyNext(ctx context.Context, have gtid.Set, log string, next gtid.Set, stall time.Duration) error {
	if err := s.applier.ExecUninterrupted(ctx, s.applier.Flavor().ResetReplica()); err != nil { // closes the relay log
		return fmt.Errorf("replay: %w", err)
	}
	for _, name := range s.logs() {
		if err := os.Remove(name); err != nil {
			return fmt.Errorf("replay: %w", err)
		}
	}
	r, err := s.Prepare(ctx, have, []string{log}, binlog.Until{GTID: next, Inclusive: true})
	if err != nil {
		return err
	}
	if !r.Reached {
		return fmt.Errorf("%s: %w: %s", filepath.Base(log), binlog.ErrGap, next)
	}
	return s.Apply(ctx, r.Set, stall, func(uint64) {})
}

// logs returns the paths of the relay logs that the applier has not purged yet, in order.
func (s *Replayer) logs() []string {
	names, _ := filepath.Glob(filepath.Join(fsutil.GlobQuoted(s.dataDir), "relay-bin.[0-9]*")) // the pattern is valid
	return names
}

// applierStopReason describes why the applier has stopped.
func applierStopReason(r *mysqlctl.ReplicaStatus) string {
	if r == nil {
		return "replication is not set up"
	}
	return fmt.Sprintf("applier %s, error %d %s", r.SQLState, r.SQLError.Number, r.SQLError.Text)
}
