package status

import "time"

// longStart is from when on it is told how long a start has lasted.
const longStart = 10 * time.Second

// startsFor says that mysqld starts, and for how long it has done so.
func startsFor(d time.Duration) string {
	if d < longStart {
		return "is starting"
	}
	return "has been starting for " + seconds(d)
}
