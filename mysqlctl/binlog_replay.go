package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

var (
	// ErrLogGap says that binary logs do not follow on what is there.
	ErrLogGap = errors.New("transactions are missing")
	// ErrPast says that the data hold what was to be left out.
	ErrPast = errors.New("the data hold it already")
)

// ReplayServerID is what a server has to have as its server_id to replay: mysqld
// leaves out what carries its own.
const ReplayServerID = 1<<32 - 1

// Until is where a replay ends: before the transaction with this GTID, or before the
// first one that was committed at this time or later. Zero: with the last one.
type Until struct {
	GTID gtid.Set // one transaction
	Time time.Time
}

func (u Until) reached(t transaction) bool {
	return u.GTID.Has(uuidText(t.sid), t.tag, t.number) || !u.Time.IsZero() && !t.at.Before(u.Time)
}

// Replayed says what PrepareReplay found.
type Replayed struct {
	Set     gtid.Set  // what the server has when it has replayed
	Files   int       // that it reads for that
	Reached bool      // a transaction at which it ends was found
	Last    time.Time // when the last wanted transaction was committed
	Torn    string    // the last log, if that ends within a transaction: it is left out
}

// copyStep is how much of a log is copied between two checks for cancellation.
const copyStep = 4 << 20

var errReached = errors.New("reached")

// PrepareReplay lays binary logs, in their order, compressed by PackLog or not, into the data directory of a server
// that has executed have and does not run, as its relay logs: then its own applier
// replays them, with all that it knows of formats, compression and parallel work, and
// leaves out what it has. What is not wanted is not copied, nor is a log of which it
// has all. ErrLogGap: they do not follow on have, or on each other; ErrPast: have is
// past until; ErrUnreadable: a log is damaged.
func (s *binaryLogs) PrepareReplay(ctx context.Context, have gtid.Set, logs []string, until Until) (Replayed, error) {
	r := Replayed{Set: have}
	if !until.GTID.IsEmpty() && have.Contains(until.GTID) {
		return r, fmt.Errorf("%s: %w", until.GTID, ErrPast)
	}
	var index strings.Builder
	var logged gtid.Set
	for _, name := range logs {
		if r.Reached {
			break
		}
		relay := fmt.Sprintf("relay-bin.%06d", r.Files+1)
		found, filled, reached, torn, err := copyLog(ctx, name, filepath.Join(s.cfg.DataDir, relay), have, r.Set, until, &r.Last)
		if err != nil {
			return r, fmt.Errorf("%s: %w", filepath.Base(name), err)
		}
		logged = logged.Union(found)
		if gap := unfollowed(have, found, filled, logged); gap != "" {
			return r, fmt.Errorf("%s: %w: %s", filepath.Base(name), ErrLogGap, gap)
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

// unfollowed names what is missing between the transactions that are there and the first that a
// log has of the same server. Previous_gtids do not tell of it where the server was a copy: what
// came with that is in no log. What only fills a gap (see [Server.FillGaps]) follows on nothing.
func unfollowed(have, found, filled, logged gtid.Set) string {
	for _, uuid := range found.UUIDs() {
		first := found.Minus(filled).Only(uuid).Each(1)
		if len(first) == 0 {
			continue
		}
		_, text, _ := strings.Cut(first[0], ":")
		n, err := strconv.ParseUint(text, 10, 64)
		for n > 1 && filled.Has(uuid, "", n-1) {
			n--
		}
		if err != nil || n <= 1 || have.Has(uuid, "", n-1) || logged.Has(uuid, "", n-1) || !have.Only(uuid).IsEmpty() && have.Has(uuid, "", n) {
			continue // one with a tag has no number alone
		}
		return fmt.Sprintf("%s:%d and maybe others before it", uuid, n-1)
	}
	return ""
}

// copyLog copies a log up to where the replay ends, if it holds anything that have
// lacks. before is what there is once the logs before it are replayed. torn: it ends
// within a transaction. last is set to the commit time of each wanted transaction.
func copyLog(ctx context.Context, from, to string, have, before gtid.Set, until Until, last *time.Time) (found, filled gtid.Set, reached, torn bool, err error) {
	if strings.HasSuffix(from, PackedSuffix) {
		unpacked := to + ".unpacked"
		if err := unpackLog(from, unpacked); err != nil {
			return found, filled, false, false, err
		}
		from = unpacked
		defer os.Remove(unpacked)
	}
	in, err := os.Open(from)
	if err != nil {
		return found, filled, false, false, err
	}
	defer in.Close()
	st, err := in.Stat()
	if err != nil {
		return found, filled, false, false, err
	}
	r := &binlogReader{file: in, size: st.Size(), parser: replication.NewBinlogParser()}
	r.parser.SetVerifyChecksum(true)
	var set, fills gtidCollector
	begun := map[string]bool{} // servers of which there is more than what fills gaps
	end := int64(0)            // of the last transaction that is wanted
	r.each = func(t transaction) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		switch has := have.Has(uuidText(t.sid), t.tag, t.number); {
		case until.reached(t) && has:
			return fmt.Errorf("transaction %d of %s: %w", t.number, uuidText(t.sid), ErrPast)
		case until.reached(t):
			return errReached
		}
		if _, err := r.verify(t.off, t.end); err != nil {
			return err
		}
		set.add(t.sid, t.tag, t.number, t.number)
		end, *last = t.end, t.at
		if uuid := string(t.sid); !begun[uuid] {
			only, err := r.fillsGap(t)
			if err != nil {
				return err
			}
			if begun[uuid] = !only; only {
				fills.add(t.sid, t.tag, t.number, t.number)
			}
		}
		return nil
	}
	if err := r.walk(); err != nil && !errors.Is(err, errReached) {
		return found, filled, false, false, err
	} else if err != nil {
		reached = true
	}
	torn = r.torn != 0
	if !r.begun {
		return found, filled, false, false, fmt.Errorf("%w: it has no Previous_gtids", ErrUnreadable)
	}
	if gap := r.previous.Minus(before); !gap.IsEmpty() {
		return found, filled, false, false, fmt.Errorf("%w before it: %s", ErrLogGap, gap)
	}
	if filled, err = fills.set(); err != nil {
		return found, filled, false, false, err
	}
	if found, err = set.set(); err != nil || have.Contains(found) {
		return found, filled, reached, torn, err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640)
	if err != nil {
		return found, filled, false, false, err
	}
	// What closes a log is left out: it names the next one of another server.
	for off, size := int64(0), max(end, r.head); off < size && err == nil; off += copyStep {
		if err = ctx.Err(); err == nil {
			_, err = io.Copy(out, io.NewSectionReader(in, off, min(copyStep, size-off)))
		}
	}
	return found, filled, reached, torn, errors.Join(err, out.Close())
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
