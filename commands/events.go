package commands

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"ha/api"
	"ha/api/locate"
	"ha/internal/coded"
)

// keptEvents is how many events agents keep.
const keptEvents = 300

func eventsCommand() *cli.Command {
	return &cli.Command{
		Name:  "events",
		Usage: "show what happened in the cluster",
		Description: "Every node keeps the last 300 events. --since takes a duration (90m, 2h, 3d) or a time\n" +
			"(14:30, 2026-01-31, \"2026-01-31 14:30\", 2026-01-31T14:30:00Z). With --follow, -o json\n" +
			"prints one event per line, until Ctrl-C (exit code 130).",
		Flags: timeoutFlags(locate.DefaultTimeout, outputFlag("table", "json"),
			&cli.IntFlag{Name: "number", Aliases: []string{"n"}, Usage: "`NUMBER` of events to show; with --since, the default is all events", Value: 20},
			&cli.StringFlag{Name: "since", Usage: "show only events since `TIME`"},
			&cli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "keep printing events as they happen"}),
		Action: func(c *cli.Context) error {
			w, err := eventsWanted(c)
			if err != nil {
				return err
			}
			if c.Bool("follow") {
				return followEvents(c, w)
			}
			return withClient(c, func(ctx context.Context, client *api.Client) error {
				e, _, err := w.first(ctx, client)
				if err != nil {
					return err
				}
				return printResult(c, e, renderEvents(e, time.Now()))
			})
		},
	}
}

// wantedEvents selects the last n events, optionally only those since a given time.
type wantedEvents struct {
	n     int
	since time.Time
}

func eventsWanted(c *cli.Context) (w wantedEvents, err error) {
	w.n = c.Int("number")
	if w.n < 1 {
		return w, coded.Usage("--number: %d is not a positive number", w.n).WithHint("Use 1 or more; the agents keep the last 300 events.")
	}
	if text := c.String("since"); text != "" {
		if !c.IsSet("number") {
			w.n = keptEvents
		}
		w.since, err = sinceTime(text, time.Now())
	}
	return w, err
}

// first fetches the past events that -n and --since select. newest is the index of the cluster's
// latest event, even if that event is not selected.
func (w wantedEvents) first(ctx context.Context, client *api.Client) (e api.Events, newest uint64, err error) {
	ask := w.n
	if !w.since.IsZero() {
		ask = keptEvents
	}
	if _, err := client.Get(ctx, api.PathEvents+"?n="+strconv.Itoa(ask), &e); err != nil {
		return e, 0, err
	}
	if n := len(e.Events); n > 0 {
		newest = e.Events[n-1].Index
	}
	if !w.since.IsZero() {
		for i := range slices.Backward(e.Events) {
			if e.Events[i].At < w.since.UnixMilli() {
				e.Events = e.Events[i+1:]
				break
			}
		}
	}
	e.Events = e.Events[max(0, len(e.Events)-w.n):]
	return e, newest, nil
}

// sinceLayouts are the time formats of --since. Times without a zone are local.
var sinceLayouts = []string{time.RFC3339, "2006-01-02 15:04:05", "2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02T15:04", time.DateOnly}

// sinceTime parses the value of --since: a duration before now, a date, or a time. A time without
// a date means today, or yesterday if that time is still to come today.
func sinceTime(text string, now time.Time) (time.Time, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		if n, err := strconv.ParseUint(days, 10, 16); err == nil {
			return now.AddDate(0, 0, -int(n)), nil
		}
	}
	if span, err := time.ParseDuration(text); err == nil && span >= 0 {
		return now.Add(-span), nil
	}
	for _, layout := range sinceLayouts {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return t, nil
		}
	}
	for _, layout := range []string{time.TimeOnly, "15:04"} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			at := time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), t.Second(), 0, now.Location())
			if at.After(now) {
				at = at.AddDate(0, 0, -1)
			}
			return at, nil
		}
	}
	return time.Time{}, coded.Usage("--since: %q is neither a duration nor a time", text).WithHint(`Use 2h, 3d, 14:30 or "2026-01-31 14:30".`)
}
