// Package schedule computes when the next backup is due, and which backups and binary logs are no longer needed. It
// does not read the clock and has no side effects. schedule.go parses schedules, and retention.go decides what has
// expired. backup/scheduler acts on the results.
package schedule

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// Day is 24 hours.
const Day = 24 * time.Hour

// Plan is a backup schedule.
type Plan struct{ times cron.Schedule }

// ParsePlan reads a cron expression of five fields, or one like @daily or @every 6h.
func ParsePlan(text string) (Plan, error) {
	text = strings.TrimSpace(text)
	if every, ok := strings.CutPrefix(text, "@every "); ok {
		d, err := ParseSpan(strings.TrimSpace(every))
		if err != nil {
			return Plan{}, err
		}
		return Plan{cron.Every(d)}, nil
	}
	if zone, _, fields := strings.Cut(text, " "); strings.Contains(zone, "TZ=") && !fields {
		return Plan{}, errors.New("nothing follows the time zone: add a cron expression after it") // cron would panic
	}
	times, err := cron.ParseStandard(sundayAsZero(text))
	if err != nil {
		return Plan{}, err
	}
	if times.Next(time.Unix(0, 0)).IsZero() {
		return Plan{}, errors.New("the schedule would never run: there is no such day")
	}
	return Plan{byWallClock(times)}, nil
}

// Next returns when the backup after the one at last is due. If several were missed, only one is made up.
// The schedule uses this host's time zone, regardless of the zone of last.
func (p Plan) Next(last time.Time) time.Time { return p.times.Next(last.Local()) }

// units are the duration units that time.ParseDuration lacks.
var units = map[string]time.Duration{"d": Day, "w": 7 * Day}

// maxSpan is the longest duration that ParseSpan accepts, about a hundred years.
const maxSpan = 36500 * Day

// ParseSpan parses a duration of at least one second, such as 14d, 2w or 36h.
func ParseSpan(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil && len(text) > 1 {
		unit := units[text[len(text)-1:]]
		n, bad := strconv.ParseUint(text[:len(text)-1], 10, 32)
		if unit != 0 && bad == nil && n <= uint64(maxSpan/unit) {
			d, err = time.Duration(n)*unit, nil
		}
	}
	if err != nil || d < time.Second || d > maxSpan {
		return 0, fmt.Errorf("%q is not a duration like 14d, 2w or 36h", text)
	}
	return d, nil
}
