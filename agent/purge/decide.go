package purge

import (
	"fmt"
	"slices"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

const (
	// grace is the extra retention for a member that lacks the logs: a weekend. After that it needs a rebuild.
	grace = 72 * time.Hour
	// maxBytes and maxFiles limit the bytes and files per purge, because purging takes server locks.
	maxBytes = 10 << 30
	maxFiles = 200
	// 1/reserveShare of the file system should stay free, up to maxReserve bytes.
	reserveShare = 20
	maxReserve   = 10 << 30
	// minFree is the free space that PURGE needs. On a full disk it blocks, and with it
	// all other binary log statements.
	minFree = 1 << 20
)

// Holder is a member or archive that may need the server's binary logs.
type Holder struct {
	Name    string
	Has     gtid.Set // a lower bound
	Archive bool     // has no other source for missing transactions
}

// facts are the inputs of decide.
type facts struct {
	now        time.Time
	retention  time.Duration // binlog_expire_logs_seconds
	size, free int64         // of the file system
	holders    []Holder
}

// missing returns the shortfall in free space.
func (f *facts) missing() int64 { return min(f.size/reserveShare, maxReserve) - f.free }

// verdict is the result of decide.
type verdict struct {
	n     int      // number of files to purge, oldest first
	early bool     // some have not expired, but the disk is nearly full
	lack  []string // members that lack transactions in those files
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
