package binlog

import (
	"path/filepath"
	"strconv"
	"strings"
)

// SplitName returns the base name and the number of a binary log, which may be compressed. ok is false for the
// other files of a data directory, including those that are numbered too: relay logs, the logs of MariaDB's Aria
// engine, and hidden files, which hold bytes that were cut off the end of a log.
func SplitName(file string) (base string, number uint64, ok bool) {
	plain := strings.TrimSuffix(file, CompressedSuffix)
	ext := filepath.Ext(plain)
	base = strings.TrimSuffix(plain, ext)
	number, err := strconv.ParseUint(strings.TrimPrefix(ext, "."), 10, 64)
	return base, number, err == nil && !strings.Contains(base, "relay-bin") && base != "aria_log" && !strings.HasPrefix(base, ".")
}
