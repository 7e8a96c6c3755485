package schedule

import (
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// everyHour is the Hour bit mask of a cron.SpecSchedule that runs in all 24 hours.
const everyHour = 1<<24 - 1

// wallClock is a schedule that fires once for each matching time of day, even when daylight saving time begins
// or ends. The cron library alone would miss a time that the clocks skip, and fire twice at one that they repeat.
type wallClock struct{ spec cron.SpecSchedule }

// byWallClock wraps a schedule in a wallClock. Hourly schedules stay unchanged, so they keep their even intervals.
func byWallClock(s cron.Schedule) cron.Schedule {
	if spec, ok := s.(*cron.SpecSchedule); ok && spec.Hour&everyHour != everyHour {
		return wallClock{*spec}
	}
	return s
}

// Next returns the first scheduled time after last. It treats local time as UTC, which has no daylight saving.
func (w wallClock) Next(last time.Time) time.Time {
	zone := w.spec.Location
	w.spec.Location = time.UTC
	for wall := last.UTC().Add(offsetAt(last, zone)); ; {
		if wall = w.spec.Next(wall); wall.IsZero() {
			return wall
		}
		if at := instant(wall, zone); at.After(last) {
			return at.In(last.Location())
		}
	}
}

// instant converts the local clock reading wall to the first moment at which clocks in zone show it. If
// daylight saving time skips that reading, the result is later by the length of the skipped period.
func instant(wall time.Time, zone *time.Location) time.Time {
	before, after := offsetAt(wall.Add(-Day), zone), offsetAt(wall.Add(Day), zone)
	for _, offset := range []time.Duration{before, after} {
		if at := wall.Add(-offset); offsetAt(at, zone) == offset {
			return at
		}
	}
	return wall.Add(-before)
}

func offsetAt(t time.Time, zone *time.Location) time.Duration {
	_, seconds := t.In(zone).Zone()
	return time.Duration(seconds) * time.Second
}

// sundayAsZero rewrites weekday 7 (Sunday) as 0, because crontab accepts 7 and the cron library does not.
func sundayAsZero(text string) string {
	fields := strings.Fields(text)
	if len(fields) < 5 {
		return text
	}
	days := strings.Split(fields[len(fields)-1], ",")
	for i, day := range days {
		span, stepText, stepped := strings.Cut(day, "/")
		fromText, ok := strings.CutSuffix(span, "-7")
		if span == "7" || span == "7-7" {
			days[i] = "0"
			continue
		}
		from, err := strconv.Atoi(fromText)
		step := 1
		if stepped {
			step, _ = strconv.Atoi(stepText)
		}
		if !ok || err != nil || step < 1 {
			continue // leave this value for the cron library to accept or reject
		}
		days[i] = fromText + "-6/" + strconv.Itoa(step)
		if (7-from)%step == 0 {
			days[i] += ",0"
		}
	}
	fields[len(fields)-1] = strings.Join(days, ",")
	return strings.Join(fields, " ")
}
