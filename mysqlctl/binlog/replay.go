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
	// ErrDiverged means that the restored data and the logs have different transactions with the same number.
	ErrDiverged = errors.New("the logs and the restored data have different histories")
	// ErrPastTarget means that the restored data already contain the transaction before which the replay must stop.
	ErrPastTarget = errors.New("already contained in the data")
)

// Until specifies where a replay of binary logs stops: before the transaction GTID, or before the first
// transaction committed at or after Time. The zero value replays everything.
type Until struct {
	GTID gtid.Set // one transaction
	Time time.Time
	// Inclusive stops the replay after the transaction GTID instead.
	Inclusive bool
	// Misdated has the times that transactions in the restored data may carry although they precede Time.
	Misdated Misdated
}

// Transaction returns the GTID as operators write it, or "" if the stop point is not a GTID.
func (u Until) Transaction() string {
	if state := u.GTID.State(); len(state) > 0 {
		return gtid.List(state)
	}
	return u.GTID.String()
}

// Limit returns the earliest logged time that ends the replay of logs with the given GTIDs. MariaDB logs whole
// seconds, so any transaction in the second of u.Time may be later than u.Time.
func (u Until) Limit(logged gtid.Set) time.Time {
	if len(logged.State()) > 0 {
		return u.Time.Truncate(time.Second)
	}
	return u.Time
}

// reached reports whether the replay must stop before t. has is true if the restored data contain t. They are
// then given the benefit of the doubt if t is logged with the second of u.Time.
func (u Until) reached(t transaction, has bool) bool {
	if has && u.Misdated.Has(t.at) {
		return false
	}
	limit := u.Time
	if t.domain != nil && !has {
		limit = limit.Truncate(time.Second)
	}
	reachedGTID := u.names(t) && !u.Inclusive
	reachedTime := !u.Time.IsZero() && !t.at.Before(limit)
	return reachedGTID || reachedTime
}

func (u Until) names(t transaction) bool { return u.GTID.Has(uuidText(t.sid), t.tag, t.number) }

// domainOrder checks that the transactions of one of MariaDB's logs continue the restored data.
type domainOrder struct {
	latest map[uint32]gtid.DomainGTID // of the data and the transactions so far
	begun  map[uint32]bool            // domains of which the log has had a transaction
}

func orderAfter(before gtid.Set) domainOrder {
	o := domainOrder{map[uint32]gtid.DomainGTID{}, map[uint32]bool{}}
	for _, g := range before.Latest() {
		o.latest[g.Domain] = g
	}
	return o
}

// add checks the next transaction. has is true if the data contain it, and previous is the log's Gtid_list.
// A server may skip numbers, so a jump is a gap only at the start of a log whose list omits the domain, as on
// a server that began with a dump or a copy.
func (o domainOrder) add(g gtid.DomainGTID, has bool, previous gtid.Set) error {
	last, first := o.latest[g.Domain], !o.begun[g.Domain]
	o.begun[g.Domain] = true
	switch listed := func(p gtid.DomainGTID) bool { return p.Domain == g.Domain }; {
	case has:
		return nil
	case g.Number <= last.Number:
		return fmt.Errorf("%w: %s cannot follow %s", ErrDiverged, g, last)
	case first && g.Number > last.Number+1 && !slices.ContainsFunc(previous.State(), listed):
		return fmt.Errorf("%w before %s", ErrGap, g)
	}
	o.latest[g.Domain] = g
	return nil
}

// checkNoStray fails if an event was outside any transaction. In MariaDB's logs that is the only sign of a
// transaction whose GTID event is damaged, because a later GTID of its server includes it too.
func (r *binlogReader) checkNoStray() error {
	if r.stray.size > 0 {
		return fmt.Errorf("%w: the event at %d belongs to no complete transaction", ErrUnreadable, r.stray.off)
	}
	return nil
}

// span is a range of bytes in a log.
type span struct{ off, end int64 }

// appendSpan appends a range, or extends the last one if the two are adjacent.
func appendSpan(spans []span, s span) []span {
	if n := len(spans); n > 0 && spans[n-1].end == s.off {
		spans[n-1].end = s.end
		return spans
	}
	return append(spans, s)
}

// copyStep is how much of a log is copied between two checks for cancellation.
const copyStep = 4 << 20

var errReached = errors.New("reached")

// MissingBefore describes a gap between the restored data (have) and the transactions in a binary log (found),
// or returns "". It ignores the empty transactions in filled. Checking Previous_gtids is not enough, because
// on a cloned server that event omits the transactions that came with the clone. For MariaDB's
// GTIDs it finds nothing: [CopyUntil] checks those.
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
		if err != nil || n <= 1 { // err is set for a tagged GTID
			continue
		}
		hasPrevious := have.Has(uuid, "", n-1) || logged.Has(uuid, "", n-1)
		hasThis := !have.Only(uuid).IsEmpty() && have.Has(uuid, "", n)
		if hasPrevious || hasThis {
			continue
		}
		return fmt.Sprintf("%s:%d and possibly earlier transactions", uuid, n-1)
	}
	return ""
}

// Copied describes the part of a log that [CopyUntil] has read.
type Copied struct {
	Previous gtid.Set  // the log's Previous_gtids
	Found    gtid.Set  // the transactions before the stop point
	Filled   gtid.Set  // the empty ones among them that precede their server's first change
	Reached  bool      // the stop point was found
	Stop     time.Time // when the transaction at the stop point was committed
	Torn     bool      // the log ends within a transaction
}

// CopyUntil copies a binary log for replay, up to the stop point until. It writes nothing if the restored data
// (have) contain the whole log. The parameter before is the executed set after replaying the earlier logs. It sets
// *last to the commit time of the last transaction copied.
func CopyUntil(ctx context.Context, from, to string, have, before gtid.Set, until Until, last *time.Time) (c Copied, err error) {
	if strings.HasSuffix(from, CompressedSuffix) {
		unpacked := to + ".unpacked"
		if err := DecompressFile(from, unpacked); err != nil {
			return Copied{}, err
		}
		from = unpacked
		defer os.Remove(unpacked)
	}
	in, fileSize, err := openFile(from, os.O_RDONLY)
	if err != nil {
		return Copied{}, err
	}
	defer in.Close()
	r := newReader(in, fileSize)
	var set, fills gtidCollector
	begun := map[string]bool{} // the UUIDs of servers for which a non-empty transaction has been seen
	order := orderAfter(before)
	var spans []span // the transactions to replay
	take := func(t transaction) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		has := have.Has(uuidText(t.sid), t.tag, t.number)
		if t.domain != nil {
			if err := r.checkNoStray(); err != nil {
				return err
			}
			if err := order.add(t.domain.id, before.Has(t.domain.id.Parts()), r.previous); err != nil {
				return err
			}
		}
		switch stop := until.reached(t, has); {
		case stop && has && t.domain != nil:
			return fmt.Errorf("transaction %s: %w", t.domain.id, ErrPastTarget)
		case stop && has:
			return fmt.Errorf("transaction %d of %s: %w", t.number, uuidText(t.sid), ErrPastTarget)
		case stop:
			c.Stop = t.at
			return errReached
		}
		if _, err := r.verify(t.off, t.end); err != nil {
			return err
		}
		*last = t.at
		if t.domain != nil {
			set.addThrough(t.domain.id)
			if !before.Has(t.domain.id.Parts()) { // MariaDB's applier does not skip what it has executed
				spans = appendSpan(spans, span{t.off, t.end})
			}
			return nil
		}
		set.add(t.sid, t.tag, t.number, t.number)
		spans = append(spans[:0], span{r.head, t.end})
		if uuid := string(t.sid); !begun[uuid] {
			only, err := r.fillsGap(t)
			if err != nil {
				return err
			}
			begun[uuid] = !only
			if only {
				fills.add(t.sid, t.tag, t.number, t.number)
			}
		}
		return nil
	}
	r.each = func(t transaction) error {
		if err := take(t); err != nil || !until.Inclusive || !until.names(t) {
			return err
		}
		return errReached
	}
	if err := r.walk(); err != nil && !errors.Is(err, errReached) {
		return Copied{}, err
	} else if err != nil {
		c.Reached = true
	}
	if format, err := ReadFormat(from); err == nil && HasDomainGTIDs(format) && r.checkNoStray() != nil {
		return Copied{}, r.checkNoStray()
	}
	c.Previous = r.previous
	c.Torn = r.torn != 0
	if !r.begun {
		return Copied{}, fmt.Errorf("%w: no Previous_gtids event", ErrUnreadable)
	}
	if gap := r.previous.Beyond(before); !gap.IsEmpty() {
		return Copied{}, fmt.Errorf("%w before it: %s", ErrGap, gap)
	}
	c.Filled, err = fills.set()
	if err != nil {
		return Copied{}, err
	}
	c.Found, err = set.set()
	if err != nil || have.Contains(c.Found) {
		return c, err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640)
	if err != nil {
		return Copied{}, err
	}
	// Omit the log's own Rotate event, because it names a file of the server that wrote the log.
	for _, s := range append([]span{{0, r.head}}, spans...) {
		for off := s.off; off < s.end && err == nil; off += copyStep {
			if err = ctx.Err(); err == nil {
				_, err = io.Copy(out, io.NewSectionReader(in, off, min(copyStep, s.end-off)))
			}
		}
	}
	if err == nil {
		err = endTimestamps(out, from)
	}
	return c, errors.Join(err, out.Close())
}

// endTimestamps ends the copy of a MySQL log with a Rotate event, at which a parallel applier waits for its workers and
// forgets their logical timestamps. The next log may begin in the middle of another server's. If its timestamps were lower,
// its transactions would seem to depend on nothing, and run in any order.
func endTimestamps(out io.Writer, log string) error {
	format, err := ReadFormat(log)
	if err != nil || HasDomainGTIDs(format) {
		return err
	}
	_, err = out.Write(rotateToNoFile(format))
	return err
}

func rotateToNoFile(format []byte) []byte { return BuilderFor(format).Rotate("end.000001") }

// WriteEnd creates a final relay log that holds only a format description (copied from the log named last) and
// a Rotate event. This protects the earlier relay logs: MySQL 8.4 checks relay logs from the newest backwards
// and removes one that begins with an empty or nontransactional transaction, but it stops at a Rotate event.
func WriteEnd(last, name string) error {
	format, err := ReadFormat(last)
	if err != nil {
		return err
	}
	return os.WriteFile(name, slices.Concat(replication.BinLogFileHeader, format, rotateToNoFile(format)), 0o640)
}
