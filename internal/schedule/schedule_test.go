package schedule

import (
	"testing"
	"time"
)

func TestParsePlan(t *testing.T) {
	last := time.Date(2026, 1, 31, 12, 0, 0, 0, time.Local)
	for text, after := range map[string]time.Duration{"@daily": 12 * time.Hour, "@every 6h": 6 * time.Hour, " @every 2d": 2 * Day, "30 13 * * *": 90 * time.Minute} {
		p, err := ParsePlan(text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else if got := p.Next(last).Sub(last); got != after {
			t.Errorf("%q: %s later, not %s", text, got, after)
		}
	}
	for _, text := range []string{"", "daily", "@every", "@every 0s", "@every -1h", "0 0 31 2 *", "CRON_TZ=Europe/Vienna", "TZ=", "* * *", "61 * * * *"} {
		if _, err := ParsePlan(text); err == nil {
			t.Errorf("%q is taken", text)
		}
	}
}

// The store, the manifest and this host may each use a different time zone.
func TestHoursAreThisHosts(t *testing.T) {
	was := time.Local
	defer func() { time.Local = was }()
	time.Local = time.FixedZone("here", 5*3600)
	p, err := ParsePlan("0 3 * * *")
	if err != nil {
		t.Fatal(err)
	}
	last := time.Date(2026, 1, 31, 12, 0, 0, 0, time.Local)
	for _, last := range []time.Time{last, last.UTC(), last.In(time.FixedZone("summer", 6*3600))} {
		if got := p.Next(last); got.Sub(last) != 15*time.Hour {
			t.Errorf("after %s comes %s", last, got)
		}
	}
}

func TestParseSpan(t *testing.T) {
	for text, want := range map[string]time.Duration{"14d": 14 * Day, "2w": 14 * Day, "36h": 36 * time.Hour, "1h30m": 90 * time.Minute} {
		if got, err := ParseSpan(text); err != nil || got != want {
			t.Errorf("%q: %s, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "d", "14", "-1d", "0d", "99999999d", "1.5d", "14 d", "300ms"} {
		if got, err := ParseSpan(text); err == nil {
			t.Errorf("%q is %s", text, got)
		}
	}
}

func TestDaylightSavingAndSundays(t *testing.T) {
	for _, tt := range []struct{ plan, last, want string }{
		{"CRON_TZ=America/New_York 0 2 * * 0", "2027-03-07T02:00:00-05:00", "2027-03-14T03:00:00-04:00"},
		{"CRON_TZ=America/New_York 0 2 * * 0", "2027-03-14T03:00:00-04:00", "2027-03-21T02:00:00-04:00"},
		{"CRON_TZ=Europe/Helsinki 0 3 * * *", "2027-03-27T03:00:00+02:00", "2027-03-28T04:00:00+03:00"},
		{"CRON_TZ=America/Santiago @daily", "2027-09-04T00:00:00-04:00", "2027-09-05T01:00:00-03:00"},
		{"CRON_TZ=Europe/Berlin 30 2 * * *", "2027-10-30T02:30:00+02:00", "2027-10-31T02:30:00+02:00"},
		{"CRON_TZ=Europe/Berlin 30 2 * * *", "2027-10-31T02:30:00+02:00", "2027-11-01T02:30:00+01:00"},
		{"CRON_TZ=Europe/Berlin 30 * * * *", "2027-10-31T02:30:00+02:00", "2027-10-31T02:30:00+01:00"},
		{"CRON_TZ=UTC 0 3 * * 7", "2027-01-01T12:00:00Z", "2027-01-03T03:00:00Z"},
		{"CRON_TZ=UTC 0 3 * * 1-7", "2027-01-02T12:00:00Z", "2027-01-03T03:00:00Z"},
		{"CRON_TZ=UTC 0 3 * * 2-7/2", "2027-01-02T12:00:00Z", "2027-01-05T03:00:00Z"},
	} {
		p, err := ParsePlan(tt.plan)
		if err != nil {
			t.Errorf("%q: %v", tt.plan, err)
			continue
		}
		last, _ := time.Parse(time.RFC3339, tt.last)
		want, _ := time.Parse(time.RFC3339, tt.want)
		if got := p.Next(last); !got.Equal(want) {
			t.Errorf("%q after %s: %s, want %s", tt.plan, tt.last, got, tt.want)
		}
	}
}
