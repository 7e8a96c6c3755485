package commands

import (
	"fmt"
	"time"
)

// eventText returns an event's text, followed by how long writes were blocked, if they were.
func eventText(text string, outageMS int64) string {
	if outageMS == 0 {
		return text
	}
	return text + ", writes waited " + formatOutage(outageMS)
}

// eventTime formats an event's time in the local zone.
func eventTime(ms int64) string {
	return time.UnixMilli(ms).Local().Format("2006-01-02 15:04:05.000")
}

// formatOutage formats the length of an outage.
func formatOutage(ms int64) string {
	if ms < 1000 {
		return fmt.Sprintf("%d ms", ms)
	}
	if ms < 100_000 {
		return fmt.Sprintf("%.1f s", float64(ms)/1000)
	}
	return span(float64(ms) / 1000)
}
