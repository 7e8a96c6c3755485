// This file compares MySQL versions.

package raftfsm

import (
	"cmp"
	"strconv"
	"strings"
)

// CompareVersions compares the release series of two MySQL versions ("9.7.4" and
// "9.7.6" are equal: within a series replication goes both ways).
func CompareVersions(a, b string) int {
	series := func(v string) (int, int) {
		parts := strings.SplitN(v, ".", 3)
		if len(parts) < 2 {
			return 0, 0
		}
		x, _ := strconv.Atoi(parts[0])
		y, _ := strconv.Atoi(parts[1])
		return x, y
	}
	a1, a2 := series(a)
	b1, b2 := series(b)
	return cmp.Or(cmp.Compare(a1, b1), cmp.Compare(a2, b2))
}

// patchVersion returns the third number of a version.
func patchVersion(v string) int {
	parts := strings.SplitN(v, ".", 3)
	if len(parts) < 3 {
		return 0
	}
	digits := parts[2]
	if i := strings.IndexFunc(digits, func(r rune) bool { return r < '0' || r > '9' }); i >= 0 {
		digits = digits[:i]
	}
	n, _ := strconv.Atoi(digits)
	return n
}
