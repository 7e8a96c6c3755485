package e2e

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"

	"github.com/go-sql-driver/mysql"

	"ha/lab/load"
	"ha/lab/stage/relay"
)

// wholeEntry lists the amounts of an entry that was committed once.
const wholeEntry = "-1,1"

// ledgerEntry is one transaction and its answer.
type ledgerEntry struct {
	writer                 string
	crash                  int
	autocommit, commitSent bool
	err                    error
}

// ledger has all entries. The ID of an entry is its index.
type ledger struct {
	mu      sync.Mutex
	entries []*ledgerEntry
}

func (l *ledger) add(entry *ledgerEntry) (id int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = append(l.entries, entry)
	return len(l.entries) - 1
}

// ledgerAnswers counts what the writers have seen.
type ledgerAnswers struct {
	ok, deadlockEarlier, deadlockAtCommit int
	// These have lost their connection at the commit. A proof does not prevent that for a write in autocommit that is stored.
	lostStoredWrites, lostOthers int
}

func (a ledgerAnswers) String() string {
	return fmt.Sprintf("writers: %d OK; error 1213 for %d commits and %d earlier statements; connection lost at %d committed writes in autocommit and %d other commits",
		a.ok, a.deadlockAtCommit, a.deadlockEarlier, a.lostStoredWrites, a.lostOthers)
}

// audit compares the answers with the stored amounts of each entry.
func (l *ledger) audit(stored map[int]string) (seen ledgerAnswers, err error) {
	var wrongRows, unhidden []error
	for id, entry := range l.entries {
		got, want := stored[id], ""
		switch deadlock := errors.Is(entry.err, load.ErrDeadlock); {
		case entry.err == nil:
			seen.ok++
			want = wholeEntry
		case deadlock && entry.commitSent:
			seen.deadlockAtCommit++
		case deadlock:
			seen.deadlockEarlier++
		case !entry.commitSent:
			unhidden = append(unhidden, fmt.Errorf("crash %d, %s: an error before the commit: %w", entry.crash, entry.writer, entry.err))
		case entry.autocommit && got != "":
			seen.lostStoredWrites++
			want = wholeEntry
		default:
			if seen.lostOthers++; got != "" {
				want = wholeEntry
			}
		}
		if got != want {
			wrongRows = append(wrongRows, fmt.Errorf("crash %d, %s: entry %d has the amounts %q, want %q; its error: %s",
				entry.crash, entry.writer, id, got, want, fmt.Sprint(entry.err)))
		}
	}
	if all := append(wrongRows, unhidden...); len(all) > 0 {
		err = fmt.Errorf("%d entries contradict their answers, and %d errors were not hidden:\n%w", len(wrongRows), len(unhidden), errors.Join(all[:min(len(all), 20)]...))
	}
	return seen, err
}

// agreesWith checks the router's counts. A COMMIT also gets error 1213 if the router learns of the crash before sending it.
func (a ledgerAnswers) agreesWith(c relay.Commits) error {
	switch lost := a.lostOthers + a.lostStoredWrites; {
	case c.RolledBack > a.deadlockAtCommit:
		return fmt.Errorf("the router counts %d commits as rolled back, but only %d got error 1213", c.RolledBack, a.deadlockAtCommit)
	case c.Unknown < a.lostOthers || c.Unknown > lost:
		return fmt.Errorf("the router counts %d commits as unknown, but the writers saw between %d and %d", c.Unknown, a.lostOthers, lost)
	case c.Unknown+c.Committed < lost:
		return fmt.Errorf("%d commits lost their connection, but the router accounts for at most %d", lost, c.Unknown+c.Committed)
	}
	return nil
}

//ha:run none=test
func TestAuditOfLedger(t *testing.T) {
	deadlock := &mysql.MySQLError{Number: 1213}
	for _, c := range []struct {
		err     error
		stored  string
		counted relay.Commits
		passes  bool
	}{
		{nil, wholeEntry, relay.Commits{Committed: 1}, true},
		{nil, "", relay.Commits{}, false},
		{nil, "1", relay.Commits{}, false},
		{nil, "-1,-1,1,1", relay.Commits{}, false},
		{nil, wholeEntry, relay.Commits{RolledBack: 1}, false},
		{deadlock, "", relay.Commits{RolledBack: 1}, true},
		{deadlock, wholeEntry, relay.Commits{RolledBack: 1}, false},
		{io.EOF, "", relay.Commits{Unknown: 1}, true},
		{io.EOF, wholeEntry, relay.Commits{Unknown: 1}, true},
		{io.EOF, "1", relay.Commits{Unknown: 1}, false},
		{io.EOF, wholeEntry, relay.Commits{Committed: 1}, false},
	} {
		var book ledger
		seen, err := book.audit(map[int]string{book.add(&ledgerEntry{commitSent: true, err: c.err}): c.stored})
		if err = errors.Join(err, seen.agreesWith(c.counted)); (err == nil) != c.passes {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
