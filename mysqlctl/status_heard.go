package mysqlctl

import (
	"sync"
	"time"
)

// heard is how often and how long ago something came from a source. NOW would be the beginning of the
// statement, and from a busy source something has come since. whole: the age is that of the last transaction's
// end, if that came last.
func (d dialect) heard() string {
	arrived, whole := "LAST_HEARTBEAT_TIMESTAMP", "0"
	if d.hasQueueTimes() {
		arrived = "GREATEST(LAST_HEARTBEAT_TIMESTAMP, LAST_QUEUED_TRANSACTION_END_QUEUE_TIMESTAMP, QUEUEING_TRANSACTION_START_QUEUE_TIMESTAMP)"
		whole = "QUEUEING_TRANSACTION = ''"
	}
	return "COUNT_RECEIVED_HEARTBEATS AS beats, " + whole + " AS whole, IF(" + arrived + " = 0, NULL, TIMESTAMPDIFF(MICROSECOND, " + arrived + ", SYSDATE(6))) AS age"
}

// sinceAsked is how far in the future an arrival may lie: with sysdate-is-now the time is that of the
// statement's beginning. Beyond that the clock was set back.
const sinceAsked = time.Second

// saidAge is how long ago something came, as the server says; negative: it does not.
func saidAge(heard row) time.Duration {
	age := time.Duration(number(heard["age"])) * time.Microsecond
	if heard["age"] == "" || age <= -sinceAsked {
		return -1
	}
	return max(age, 0)
}

// receiving remembers when the receiver last moved. performance_schema does not
// say when the last piece of a long transaction came.
type receiving struct {
	mu    sync.Mutex
	place string    // as Status has last read it
	read  time.Time // then; zero: never
	beats string
	since time.Time // when it was last seen to have moved; zero: never
}

// heard is how long ago something came: the server says so in heard, or place or the number of
// heartbeats changed before the eyes of this Server. Negative: never.
func (r *receiving) heard(place string, heard row) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	// The last Status may be seconds old. Where a transaction has come since, the server knows better when.
	said := saidAge(heard)
	explained := heard["whole"] == "1" && said >= 0 && said <= now.Sub(r.read)
	age := r.age(heard, place != r.place && !explained, now)
	r.place, r.read = place, now
	return age
}

// again is heard at the place of the last Status.
func (r *receiving) again(heard row) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.age(heard, false, time.Now())
}

func (r *receiving) age(heard row, moved bool, now time.Time) time.Duration {
	if !r.read.IsZero() && (moved || heard["beats"] != r.beats) {
		r.since = now
	}
	r.beats = heard["beats"]
	said, seen := saidAge(heard), now.Sub(r.since)
	if !r.since.IsZero() && (said < 0 || seen < said) {
		return seen
	}
	return said
}
