package schedule

import (
	"sort"
	"time"

	"ha/mysqlctl/gtid"
)

// Copy is a backup.
type Copy struct {
	Name string
	Set  gtid.Set // what it holds
	// At is when it was whole, by the clock of who decides.
	At time.Time
}

// Earlier says whether a is of an earlier moment than b. Where one has all that the other
// has, that says it: hosts' clocks differ.
func Earlier(a, b Copy) bool {
	switch before, after := b.Set.Contains(a.Set), a.Set.Contains(b.Set); {
	case before == after:
		return a.At.Before(b.At)
	default:
		return before
	}
}

// Old gives those that are not needed to restore any moment since now minus keep: all
// before the newest that is that old. So the last one is never among them.
func Old(all []Copy, now time.Time, keep time.Duration) []Copy {
	var base *Copy
	for i, c := range all {
		if settled(all, c).After(now.Add(-keep)) {
			continue
		}
		if base == nil || Earlier(*base, c) {
			base = &all[i]
		}
	}
	var old []Copy
	for _, c := range all {
		if base != nil && Earlier(c, *base) {
			old = append(old, c)
		}
	}
	return old
}

// settled is when a copy and all before it were whole: a clock that was once wrong makes
// none older than those.
func settled(all []Copy, c Copy) time.Time {
	at := c.At
	for _, other := range all {
		if other.At.After(at) && Earlier(other, c) {
			at = other.At
		}
	}
	return at
}

// SpareLogs is how many logs at the begin no copy needs. before(i) is what the logs before
// the one with this index hold.
func SpareLogs(logs int, before func(i int) (gtid.Set, error), copies []Copy) (int, error) {
	if len(copies) == 0 {
		return 0, nil
	}
	var failed error
	needed := sort.Search(logs, func(i int) bool { // the first that not all copies reach
		if failed != nil {
			return true
		}
		set, err := before(i)
		failed = err
		for _, c := range copies {
			if !c.Set.Contains(set) {
				return true
			}
		}
		return err != nil
	})
	if failed != nil {
		return 0, failed
	}
	return max(needed-1, 0), nil
}
