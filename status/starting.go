package status

import "time"

// longStart is the startup time from which the status shows the duration.
const longStart = 10 * time.Second

// startingText describes a mysqld that has been starting for d.
func startingText(d time.Duration) string {
	if d < longStart {
		return "is starting"
	}
	return "has been starting for " + seconds(d)
}
