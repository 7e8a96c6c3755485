package binlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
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

// Until is where a replay ends: before the transaction with this GTID, or before the
// first one that was committed at this time or later. Zero: with the last one.
type Until struct {
	GTID gtid.Set // one transaction
	Time time.Time
}

func (u Until) reached(t transaction) bool {
	return u.GTID.Has(uuidText(t.sid), t.tag, t.number) || !u.Time.IsZero() && !t.at.Before(u.Time)
}

// copyStep is how much of a log is copied between two checks for cancellation.
const copyStep = 4 << 20

var errReached = errors.New("reached")

// Unfollowed names what is missing between the transactions that are there and the first that a
// log has of the same server. Previous_gtids do not tell of it where the server was a copy: what
// came with that is in no log. What only fills a gap (see mysqlctl.Server.FillGaps) follows on nothing.
func Unfollowed(have, found, filled, logged gtid.Set) string {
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

// CopyLog copies a log up to where the replay ends, if it holds anything that have
// lacks. before is what there is once the logs before it are replayed. torn: it ends
// within a transaction. last is set to the commit time of each wanted transaction.
func CopyLog(ctx context.Context, from, to string, have, before gtid.Set, until Until, last *time.Time) (found, filled gtid.Set, reached, torn bool, err error) {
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
