package status

import "time"

// longStart is how long mysqld must have been starting before the status shows the elapsed time.
const longStart = 10 * time.Second

// startingText describes a mysqld that has been starting for d.
func startingText(d time.Duration) string {
	if d < longStart {
		return "is starting"
	}
	return "has been starting for " + seconds(d)
}
