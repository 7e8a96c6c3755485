package commands

import (
	"fmt"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"ha/api"
	"ha/raftfsm"
)

// eventText returns an event's text, followed by how long writes were blocked, if they were.
func eventText(text string, outageMS int64) string {
	text = raftfsm.Reworded(text)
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

func renderEvents(e api.Events, now time.Time) string {
	if len(e.Events) == 0 {
		return "no events\n"
	}
	var rows []table.Row
	for _, ev := range e.Events {
		at, age := "-", "-"
		if ev.At != 0 {
			at, age = eventTime(ev.At), ago(now.Sub(time.UnixMilli(ev.At)))
		}
		rows = append(rows, table.Row{at, age, ev.Epoch, eventText(ev.Text, ev.Outage)})
	}
	return plainTable(table.Row{"time", "ago", "epoch", "what"}, rows) + "\n"
}

// ago formats an elapsed time in its largest unit.
func ago(d time.Duration) string {
	switch {
	case d < time.Second:
		return "now"
	case d < time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	}
	return fmt.Sprintf("%d d", int(d.Hours()/24))
}
