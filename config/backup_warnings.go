package config

import (
	"regexp"
	"time"

	"ha/internal/schedule"
)

var onlyMinutes = regexp.MustCompile(`^\d+m$`)

// warnings reports durations that are valid but probably mistakes. They are not rejected, because
// an agent must still start with a file that an earlier release accepted.
func (b *Backup) warnings(warn func(key, text, do string)) {
	const minutes, days = `: "m" means minutes, not months`, `write months as days, like "30d"; if minutes are meant, add the seconds, like "90m0s"`
	if onlyMinutes.MatchString(b.Verify) {
		warn("backup.verify", "is "+b.VerifyEvery().String()+minutes, days)
	}
	keep := b.KeepFor()
	if onlyMinutes.MatchString(b.Keep) {
		warn("backup.keep", "is "+keep.String()+minutes+", and older backups are deleted", days)
		return
	}
	plan, err := schedule.ParsePlan(b.Schedule)
	if err != nil || keep == 0 || keep >= time.Hour {
		return
	}
	if next := plan.Next(time.Now()); keep < plan.Next(next).Sub(next) {
		warn("backup.keep", "is "+keep.String()+", less than the time between two backups: older backups and their binary logs are deleted",
			`use something like "14d"`)
	}
}
