package mysqltest

import (
	"testing"
	"time"
)

// Moment returns a time that the binary log shows as later than all earlier commits, and not later than those that
// follow. MariaDB logs whole seconds, so there it waits for the next one.
func Moment(t testing.TB) time.Time {
	t.Helper()
	if !OnMariaDB(t) {
		return time.Now()
	}
	next := time.Now().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(next))
	return time.Now()
}
