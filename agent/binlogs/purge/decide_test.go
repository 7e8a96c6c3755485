package purge

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

const uuid = "00000000-0000-0000-0000-00000000000a"

// upTo returns the transactions in the first n files of the table below, ten per file.
func upTo(n int) gtid.Set {
	if n == 0 {
		return gtid.Set{}
	}
	return gtid.MustParse(fmt.Sprintf("%s:1-%d", uuid, 10*n))
}

// Expired logs that no holder lacks are purged, oldest first. A member delays the purge by at most the
// grace period, and not at all if space is short. The archive delays it indefinitely.
func TestDecide(t *testing.T) {
	const day, gb = 24 * time.Hour, int64(1) << 30
	now := time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)
	member := func(name string, n int) Holder { return Holder{Name: name, Has: upTo(n)} }
	archive := func(n int) Holder { return Holder{Name: "the archive", Has: upTo(n), Archive: true} }
	all := []Holder{member("n2", 9), member("n3", 9), archive(9)}
	const plenty = 500 * gb // of 1000; 10 have to be free
	for _, c := range []struct {
		name    string
		ages    []time.Duration // of 1 GB files, except the newest
		keep    time.Duration
		free    int64
		holders []Holder
		n       int
		early   bool
		lack    string
		held    string
	}{
		{name: "nothing but the log that is written to", keep: day, free: plenty, holders: all},
		{name: "young", ages: []time.Duration{day, day / 2}, keep: day, free: plenty, holders: all},
		{name: "old", ages: []time.Duration{3 * day, 2 * day, day / 2}, keep: day, free: plenty, holders: all, n: 2},
		{name: "a lone server", ages: []time.Duration{3 * day, 2 * day, day / 2}, keep: day, free: plenty, n: 2},
		{name: "a clock that jumped: an old one behind a young one", ages: []time.Duration{day / 2, 3 * day}, keep: day, free: plenty, holders: all},
		{name: "one from the future", ages: []time.Duration{-day, 3 * day}, keep: day, free: plenty, holders: all},
		{name: "forever", ages: []time.Duration{900 * day}, keep: 0, free: plenty, holders: all},
		{name: "forever, also without space", ages: []time.Duration{900 * day}, keep: 0, free: gb, holders: all},
		{name: "many", ages: slices.Repeat([]time.Duration{2 * day}, 15), keep: day, free: plenty, n: 10},

		{name: "a member lacks some", ages: []time.Duration{3 * day, 3 * day, 2 * day}, keep: day, free: plenty,
			holders: []Holder{member("n2", 9), member("n3", 1)}, n: 1, held: "n3 lacks transactions in binlog.000002"},
		{name: "a new member lacks all", ages: []time.Duration{3 * day}, keep: day, free: plenty,
			holders: []Holder{member("n2", 9), member("n4", 0)}, held: "n4 lacks transactions in binlog.000001"},
		{name: "a member lacks what is young", ages: []time.Duration{3 * day, day / 2}, keep: day, free: plenty,
			holders: []Holder{member("n2", 1)}, n: 1},
		{name: "a member is gone for a weekend", ages: []time.Duration{day + grace, day + grace}, keep: day, free: plenty,
			holders: []Holder{member("n2", 1)}, n: 1, held: "n2 lacks transactions in binlog.000002"},
		{name: "a member is gone for good", ages: []time.Duration{2*day + grace, 2*day + grace, 2 * day}, keep: day, free: plenty,
			holders: []Holder{member("n2", 1), member("n3", 0)}, n: 2, lack: "n2 n3", held: "n2 lacks transactions in binlog.000003"},

		{name: "the archive lacks some", ages: []time.Duration{900 * day, 900 * day}, keep: day, free: plenty,
			holders: []Holder{member("n2", 9), archive(1)}, n: 1, held: "the archive lacks transactions in binlog.000002"},
		{name: "an archive that is not open", ages: []time.Duration{900 * day}, keep: day, free: plenty,
			holders: []Holder{member("n2", 9), archive(0)}, held: "the archive lacks transactions in binlog.000001"},

		{name: "space is just enough", ages: []time.Duration{day / 2}, keep: day, free: 10 * gb, holders: all},
		{name: "space is short: unexpired logs are purged as needed", ages: []time.Duration{day / 2, day / 2, day / 2}, keep: day, free: 8 * gb, holders: all, n: 2, early: true},
		{name: "space is short, old ones are enough", ages: []time.Duration{3 * day, 2 * day, day / 2}, keep: day, free: 9 * gb, holders: all, n: 2},
		{name: "there is no space, but for the last", ages: []time.Duration{day / 2, day / 3}, keep: day, free: minFree, holders: all, n: 2, early: true},
		{name: "there is not even space to purge", ages: []time.Duration{2 * day}, keep: day, free: minFree - 1, holders: all},
		{name: "space is short, and a member is gone", ages: []time.Duration{2 * day, day / 2, day / 3}, keep: day, free: 8 * gb,
			holders: []Holder{member("n2", 1), member("n3", 9)}, n: 2, early: true, lack: "n2"},
		{name: "space was short, the rest is kept for a member", ages: []time.Duration{2 * day, 2 * day}, keep: day, free: 9 * gb,
			holders: []Holder{member("n2", 0)}, n: 1, lack: "n2", held: "n2 lacks transactions in binlog.000002"},
		{name: "space is short, and the archive is behind", ages: []time.Duration{day / 2, day / 2}, keep: day, free: gb,
			holders: []Holder{member("n2", 0), archive(1)}, n: 1, early: true, lack: "n2", held: "the archive lacks transactions in binlog.000002"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var files []mysqlctl.Binlog
			for i, age := range append(c.ages, 0) {
				files = append(files, mysqlctl.Binlog{Name: fmt.Sprintf("binlog.%06d", i+1), Size: gb, Closed: now.Add(-age)})
			}
			asked := 0
			holds := func(i int) (gtid.Set, error) {
				asked++
				return upTo(i + 1).Minus(upTo(i)), nil
			}
			v, err := decide(files, holds, facts{now: now, retention: c.keep, size: 1000 * gb, free: c.free, holders: c.holders})
			if err != nil || v.n != c.n || v.early != c.early || strings.Join(v.lack, " ") != c.lack || v.held != c.held {
				t.Errorf("%+v, %v", v, err)
			}
			if asked > v.n+1 {
				t.Errorf("%d files were opened for %d", asked, v.n)
			}
		})
	}
}

// A replica's logs are short. The same number of bytes is purged as with long logs, up to maxFiles files.
func TestDecideShortLogs(t *testing.T) {
	for _, c := range []struct {
		size int64
		n    int
	}{{1 << 30, 10}, {100 << 20, 103}, {32 << 20, maxFiles}, {4096, maxFiles}} {
		files := make([]mysqlctl.Binlog, 1000)
		for i := range files {
			files[i].Size = c.size
		}
		v, err := decide(files, func(int) (gtid.Set, error) { return upTo(1), nil }, facts{now: time.Now(), retention: time.Hour, size: 1 << 40, free: 1 << 40})
		if v.n != c.n || err != nil {
			t.Errorf("of files of %d bytes: %d, %v", c.size, v.n, err)
		}
	}
}

// An unreadable log is kept, and the logs before it are purged.
func TestDecideUnreadable(t *testing.T) {
	bad := errors.New("unreadable")
	files := make([]mysqlctl.Binlog, 4)
	v, err := decide(files, func(i int) (gtid.Set, error) {
		if i == 1 {
			return gtid.Set{}, bad
		}
		return upTo(1), nil
	}, facts{now: time.Now(), retention: time.Hour, size: 1 << 30, free: 1 << 30})
	if v.n != 1 || !errors.Is(err, bad) {
		t.Errorf("%+v, %v", v, err)
	}
}

// A twentieth of the disk must stay free, up to 10 GB.
func TestMissing(t *testing.T) {
	const gb = int64(1) << 30
	for _, c := range []struct{ size, free, want int64 }{
		{20 * gb, gb, 0}, {20 * gb, 0, gb}, {1000 * gb, 10 * gb, 0}, {1000 * gb, 4 * gb, 6 * gb}, {20 * gb, 19 * gb, -18 * gb},
	} {
		f := facts{size: c.size, free: c.free}
		if got := f.missing(); got != c.want {
			t.Errorf("%d of %d free: %d missing, not %d", c.free, c.size, got, c.want)
		}
	}
}
