package backup

import (
	"slices"
	"time"

	"ha/backup/archive"
)

// RecoveryPoint returns the newest moment that the given complete backups and the logs can restore, or zero if there
// is none. toEnd is true if a restore includes everything up to the end of the logs.
func RecoveryPoint(backups []Stored, logs archive.Reach) (at time.Time, toEnd bool) {
	for _, k := range backups {
		at = later(at, k.Began)
		if !k.Executed.Contains(logs.Begin) {
			continue
		}
		end := logs.Until
		if i := slices.IndexFunc(logs.Unlogged, func(load archive.Span) bool { return k.Began.Before(load.To) }); i < 0 {
			toEnd = true
		} else if logs.Unlogged[i].From.Before(end) {
			end = logs.Unlogged[i].From
		}
		at = later(at, end)
	}
	return at, toEnd
}
