package plan_test

import (
	"testing"
	"time"

	"ha/backup/plan"
	"ha/internal/coded"
)

// The logs of this test have no summary of their times, like those of earlier releases.
func TestOneMisdatedCommit(t *testing.T) {
	for name, tc := range map[string]struct {
		by              time.Duration // the error of the commit in minute 5
		refused, intact []int         // minutes
	}{
		"ahead":            {time.Hour, []int{5, 6, 9}, []int{3, 4}},
		"behind":           {-time.Hour, []int{5, 6}, []int{3, 4, 7, 9}},
		"decades behind":   {-30 * year, []int{5, 6}, []int{3, 4, 7, 9}},
		"a long statement": {-100 * time.Second, nil, []int{3, 4, 5, 6, 9}},
	} {
		c := steady(10, 10)
		log := &c.Archives[0].Logs[4]
		log.First, log.Last = log.First.Add(tc.by), log.Last.Add(tc.by)
		for _, n := range tc.refused {
			if _, err := plan.Restore(c, untilMinute(n)); coded.CodeOf(err) != coded.CodeClock {
				t.Errorf("%s: minute %d gives %v", name, n, err)
			}
		}
		for _, n := range tc.intact {
			if _, err := plan.Restore(c, untilMinute(n)); err != nil {
				t.Errorf("%s: minute %d gives %v", name, n, err)
			}
		}
	}
}

func TestBackupFromTheFutureLacksALaterLoad(t *testing.T) {
	c := steady(10, 5)
	addLoad(c)
	c.Now, c.Backups[1].Began, c.Backups[1].Copied = minute(11), epoch.Add(year), epoch.Add(year)
	if _, err := plan.Restore(c, plan.Request{}); coded.CodeOf(err) != coded.CodeNotReached {
		t.Errorf("got %v", err)
	}
}
