package rebuild

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/raftfsm"
)

// The data are measured when free space has changed, but for at most 1% of the time.
func TestMeasurementDue(t *testing.T) {
	const free = 10 << 30
	r := diskSpace{sizedAt: time.Hour, sizeTook: 300 * time.Millisecond, sizeFree: free}
	for _, tc := range []struct {
		after time.Duration
		free  int64
		due   bool
	}{
		{time.Second, free, false},
		{time.Second, free - sizeMoved, false}, // so soon
		{31 * time.Second, free - sizeMoved, true},
		{31 * time.Second, free + sizeMoved, true},
		{31 * time.Second, free - sizeMoved + 1, false},
		{sizeEvery + time.Second, free, true},
	} {
		if got := r.due(time.Hour+tc.after, tc.free); got != tc.due {
			t.Errorf("%s later, %d free: %v", tc.after, tc.free, got)
		}
	}
	if !(&diskSpace{}).due(time.Second, free) {
		t.Error("never counted, and not due")
	}
}

// A server is empty for as long as it has no schemas, and no longer.
func TestBlankIsAsOfNow(t *testing.T) {
	r := diskSpace{blank: true, dir: t.TempDir()}
	for i, want := range []bool{true, false} {
		var rep raftfsm.Report
		if r.fill(&rep); rep.Blank != want {
			t.Errorf("%d schemas: blank %v", i, rep.Blank)
		}
		if err := os.MkdirAll(r.dir+"/app", 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

// A full disk is distinguished from unknown free space.
func TestFreeSpaceOfFullDisk(t *testing.T) {
	for _, before := range []int64{0, 10 << 30} {
		r := diskSpace{free: before}
		r.recordFree(0)
		var sent, got raftfsm.Report
		r.fill(&sent)
		text, err := json.Marshal(sent)
		if err == nil {
			err = json.Unmarshal(text, &got)
		}
		if err != nil || got.DiskFree == 0 || got.DiskFree > 1<<10 {
			t.Errorf("after %d: %d, %v", before, got.DiskFree, err)
		}
	}
	r := diskSpace{free: 10 << 30}
	if r.recordFree(10<<30 - 1); r.free != 10<<30 {
		t.Error("a byte is reported")
	}
}

func TestOnlyTablesOfUsersCount(t *testing.T) {
	r := diskSpace{dir: t.TempDir()}
	for _, file := range []string{"mysql/user.frm", "ha/whole.ibd", "app/db.opt", "app/t.ibd"} {
		path := filepath.Join(r.dir, file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		var rep raftfsm.Report
		if r.fill(&rep); rep.HasTables != (file == "app/t.ibd") {
			t.Errorf("after %s, it has tables: %t", file, rep.HasTables)
		}
	}
}
