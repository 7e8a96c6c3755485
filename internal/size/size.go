// Package size reads and writes numbers of bytes as people say them: 50MB, 1.5 GiB. kB, MB
// and GB are powers of 1000, KiB, MiB and GiB of 1024.
package size

import (
	"fmt"
	"strconv"
	"strings"
)

// units are the endings that Parse knows, longer ones before those that they end in.
var units = []struct {
	ending string
	bytes  int64
}{
	{"kib", 1 << 10}, {"mib", 1 << 20}, {"gib", 1 << 30}, {"tib", 1 << 40},
	{"kb", 1e3}, {"mb", 1e6}, {"gb", 1e9}, {"tb", 1e12},
	{"k", 1e3}, {"m", 1e6}, {"g", 1e9}, {"t", 1e12}, {"bytes", 1}, {"b", 1},
}

// Parse reads a number of bytes, with a unit or without. /s behind it, as people write
// rates, changes nothing.
func Parse(text string) (int64, error) {
	word, unit := strings.TrimSuffix(strings.ToLower(strings.TrimSpace(text)), "/s"), int64(1)
	for _, u := range units {
		if rest, ok := strings.CutSuffix(word, u.ending); ok {
			word, unit = rest, u.bytes
			break
		}
	}
	n, err := strconv.ParseFloat(strings.TrimSpace(word), 64)
	if n *= float64(unit); err != nil || !(n >= 0 && n < 1<<62) {
		return 0, fmt.Errorf("%q is no number of bytes, like 50MB or 2GiB", text)
	}
	return int64(n), nil
}

// Text writes a number of bytes.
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
