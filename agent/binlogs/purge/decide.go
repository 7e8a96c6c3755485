package purge

import (
	"fmt"
	"slices"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

const (
	// grace is how much longer expired logs are kept for a member that still needs them. It covers a weekend.
	grace = 72 * time.Hour
	// maxBytes and maxFiles limit the bytes and files per purge, because purging takes server locks.
	maxBytes = 10 << 30
	maxFiles = 200
	// The free space to maintain is the file system's size divided by reserveShare, but at most maxReserve bytes.
	reserveShare = 20
	maxReserve   = 10 << 30
	// minFree is the free space that PURGE BINARY LOGS needs. On a full disk the statement hangs, and blocks
	// all other statements that use the binary log.
	minFree = 1 << 20
)

// Holder is a member or archive that may need the server's binary logs.
type Holder struct {
	Name    string
	Has     gtid.Set // transactions that the holder is known to have; it may have more
	Archive bool     // true for the archive, which cannot get missing transactions from anywhere else
}

// facts holds what decide needs to know to choose the binary logs to purge.
type facts struct {
	now        time.Time
	retention  time.Duration // binlog_expire_logs_seconds
	size, free int64         // total and free bytes of the file system
	holders    []Holder
}

// missing returns how many bytes must be freed to restore the reserve of free space.
func (f *facts) missing() int64 { return min(f.size/reserveShare, maxReserve) - f.free }

// verdict describes which binary logs to purge, and why the others are kept.
type verdict struct {
	n     int      // number of files to purge, oldest first
	early bool     // some files are purged before they expire, because the disk is nearly full
	lack  []string // members that lack transactions from the files to be purged
	held  string   // why the next file is kept
}

// decide chooses the binary logs to purge, oldest first. holds returns the transactions in file i.
func decide(files []mysqlctl.Binlog, holds func(i int) (gtid.Set, error), f facts) (v verdict, err error) {
	missing := f.missing()
	if f.free < minFree {
		return v, nil
	}
	var size int64
	for i := 0; i < len(files)-1 && i < maxFiles && size < maxBytes && f.retention > 0; i++ {
		age, short := f.now.Sub(files[i].Closed), missing > 0
		if age <= f.retention && !short {
			break
		}
		set, err := holds(i)
		if err != nil {
			return v, err
		}
		var lack []string
		for _, h := range f.holders {
			switch {
			case h.Has.Contains(set):
			case h.Archive || age <= f.retention+grace && !short:
				v.held = fmt.Sprintf("%s lacks transactions in %s", h.Name, files[i].Name)
				return v, nil
			default:
				lack = append(lack, h.Name)
			}
		}
		v.n++
		v.early = v.early || age <= f.retention
		v.lack = slices.Compact(slices.Sorted(slices.Values(append(v.lack, lack...))))
		missing -= files[i].Size
		size += files[i].Size
	}
	return v, nil
}
