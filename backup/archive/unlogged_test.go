package archive

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestLoadsAreRecorded(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		minute := func(n time.Duration) time.Time { return began.Add(n * time.Minute) }
		unlogged := func() time.Time { // one load takes from minute 1 to 3, and a short one is noticed at 10
			switch now := time.Now(); {
			case now.Before(minute(1)):
				return time.Time{}
			case now.Before(minute(3)):
				return now
			case now.Before(minute(10)):
				return minute(3)
			}
			return minute(10)
		}
		for range 2 { // a restart adds nothing
			ctx, cancel := context.WithTimeout(t.Context(), 11*time.Minute)
			New(Config{Dir: dir, Log: slog.Default(), Unlogged: unlogged}).recordUnlogged(ctx)
			cancel()
		}
		spans, err := Dir(dir).Unlogged(t.Context())
		if err != nil || len(spans) != 2 || !spans[0].From.Before(minute(1)) || !spans[0].To.Equal(minute(3)) ||
			!spans[1].From.Equal(minute(10).Add(-noticeDelay)) || !spans[1].To.Equal(minute(10)) {
			t.Errorf("%v, %v", spans, err)
		}
	})
}
