package binlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl/gtid"
)

var (
	// ErrGap means that the binary logs to replay lack transactions that the restored data also lack.
	ErrGap = errors.New("transactions are missing")
	// ErrPastTarget means that the restored data already contain the transaction before which the replay must stop.
	ErrPastTarget = errors.New("already contained in the data")
)

// Until specifies where a replay of binary logs stops: before the transaction GTID, or before the first
// transaction committed at or after Time. The zero value replays everything.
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

// MissingBefore describes a gap between the restored data (have) and the transactions in a binary log (found),
// or returns "". It ignores the empty transactions in filled. Checking Previous_gtids is not enough, because
// on a cloned server that event omits the transactions that came with the clone.
func MissingBefore(have, found, filled, logged gtid.Set) string {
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
			continue // err is set for a tagged GTID
		}
		return fmt.Sprintf("%s:%d and possibly earlier transactions", uuid, n-1)
	}
	return ""
}

// CopyUntil copies a binary log for replay, up to the stop point until. It writes nothing if the restored data
// (have) contain the whole log. The parameter before is the executed set after replaying the earlier logs. It sets
// *last to the commit time of the last transaction copied. torn is true if the log ends within a transaction.
func CopyUntil(ctx context.Context, from, to string, have, before gtid.Set, until Until, last *time.Time) (found, filled gtid.Set, reached, torn bool, err error) {
	if strings.HasSuffix(from, CompressedSuffix) {
		unpacked := to + ".unpacked"
		if err := decompressFile(from, unpacked); err != nil {
			return found, filled, false, false, err
		}
		from = unpacked
		defer os.Remove(unpacked)
	}
	in, fileSize, err := openFile(from, os.O_RDONLY)
	if err != nil {
		return found, filled, false, false, err
	}
	defer in.Close()
	r := newReader(in, fileSize)
	var set, fills gtidCollector
	begun := map[string]bool{} // the UUIDs of servers for which a non-empty transaction has been seen
	end := int64(0)            // the end offset of the last transaction to replay
	r.each = func(t transaction) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		switch has := have.Has(uuidText(t.sid), t.tag, t.number); {
		case until.reached(t) && has:
			return fmt.Errorf("transaction %d of %s: %w", t.number, uuidText(t.sid), ErrPastTarget)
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
		return found, filled, false, false, fmt.Errorf("%w: no Previous_gtids event", ErrUnreadable)
	}
	if gap := r.previous.Minus(before); !gap.IsEmpty() {
		return found, filled, false, false, fmt.Errorf("%w before it: %s", ErrGap, gap)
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
	// Omit the closing Rotate event, because it names a file of the server that wrote the log.
	for off, size := int64(0), max(end, r.head); off < size && err == nil; off += copyStep {
		if err = ctx.Err(); err == nil {
			_, err = io.Copy(out, io.NewSectionReader(in, off, min(copyStep, size-off)))
		}
	}
	return found, filled, reached, torn, errors.Join(err, out.Close())
}

// WriteEnd creates a final relay log that holds only a format description (copied from the log named last) and
// a Rotate event. This protects the earlier relay logs: MySQL 8.4 checks relay logs from the newest backwards
// and removes one that begins with an empty or nontransactional transaction, but it stops at a Rotate event.
func WriteEnd(last, name string) error {
	format, err := ReadFormat(last)
	if err != nil {
		return err
	}
	return os.WriteFile(name, slices.Concat(replication.BinLogFileHeader, format, BuilderFor(format).Rotate("end.000001")), 0o640)
}
