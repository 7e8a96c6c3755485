// Package size parses and formats byte counts such as 50MB and 1.5 GiB. kB, MB
// and GB are powers of 1000, KiB, MiB and GiB of 1024.
package size

import (
	"fmt"
	"strconv"
	"strings"
)

// units are the suffixes that Parse accepts. The first match wins, so "kb" must be listed before "b".
var units = []struct {
	ending string
	bytes  int64
}{
	{"kib", 1 << 10}, {"mib", 1 << 20}, {"gib", 1 << 30}, {"tib", 1 << 40},
	{"kb", 1e3}, {"mb", 1e6}, {"gb", 1e9}, {"tb", 1e12},
	{"k", 1e3}, {"m", 1e6}, {"g", 1e9}, {"t", 1e12}, {"bytes", 1}, {"b", 1},
}

// Parse parses a byte count with an optional unit. A trailing /s, as in a rate, is ignored.
func Parse(text string) (int64, error) {
	word, unit := strings.TrimSuffix(strings.ToLower(strings.TrimSpace(text)), "/s"), int64(1)
	for _, u := range units {
		if rest, ok := strings.CutSuffix(word, u.ending); ok {
			word, unit = rest, u.bytes
			break
		}
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(word), 64)
	n *= float64(unit)
	if err != nil || !(n >= 0 && n < 1<<62) {
		return 0, fmt.Errorf("%q is not a size like 50MB or 2GiB", text)
	}
	return int64(n), nil
}

// Text formats a byte count.
func Text(n int64) string {
	switch {
	case n >= 10e9:
		return fmt.Sprintf("%.1f GB", float64(n)/1e9)
	case n >= 1e6:
		return fmt.Sprintf("%d MB", n/1e6)
	case n >= 1e3:
		return fmt.Sprintf("%d kB", n/1e3)
	}
	return fmt.Sprintf("%d bytes", n)
}
