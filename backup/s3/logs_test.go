package s3_test

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/backup/objects"
	"ha/backup/s3"
	"ha/backup/s3/s3test"
	"ha/mysqlctl/binlog"
	"ha/xtra"
)

// The whole files that earlier releases uploaded are listed, measured, downloaded and pruned.
//
//ha:run mysql=long disk
func TestLogsOfEarlierReleases(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a server: not with -short")
	}
	c := s3test.Start(t, "127.0.142.3")
	s, err := s3.Open(c)
	must(t, err)
	text, err := os.ReadFile("../../mysqlctl/testdata/crashed.binlog")
	must(t, err)
	local := filepath.Join(t.TempDir(), "binlog.000001")
	must(t, os.WriteFile(local, text, 0o600))
	must(t, binlog.Compress(local))
	compressed, err := os.ReadFile(local + binlog.CompressedSuffix)
	must(t, err)
	for name, data := range map[string][]byte{
		"binlogs/id/binlog.000001.zst": compressed, "binlogs/id/binlog.000002": text[:200], "binlogs/id/binlog.000002.zst": compressed, "binlogs/id/binlog.000003": text,
		"complete/id.json":          []byte(`{"until": "2026-01-31T12:00:00Z"}`),
		"complete/id.unlogged.json": []byte(`[{"from": "2026-01-31T11:00:00Z", "to": "2026-01-31T11:01:00Z"}]`),
	} {
		must(t, objects.Write(t.Context(), s.Objects(), name, data))
	}
	all, err := s.Archives(t.Context(), "")
	if err != nil || len(all) != 1 {
		t.Fatalf("%d archives; %v", len(all), err)
	}
	l := s.Logs("id", "")
	has := func(want string) {
		t.Helper()
		names, err := l.Names(t.Context())
		if got := strings.Join(names, " "); err != nil || got != want {
			t.Errorf("there are %q, not %q; %v", got, want, err)
		}
	}
	has("binlog.000001.zst binlog.000002.zst binlog.000003")
	if c, err := l.Complete(t.Context()); err != nil || c.Until.Day() != 31 {
		t.Errorf("complete until %s; %v", c.Until, err)
	}
	if spans, err := l.Unlogged(t.Context()); err != nil || len(spans) != 1 {
		t.Errorf("loads %v; %v", spans, err)
	}
	if size, err := l.Size(t.Context(), "binlog.000001.zst"); err != nil || size != int64(len(text)) {
		t.Errorf("%d bytes, not %d; %v", size, len(text), err)
	}
	path, err := archive.Fetch(t.Context(), l, "binlog.000003", t.TempDir())
	must(t, err)
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, text) {
		t.Errorf("%d bytes of %d came; %v", len(got), len(text), err)
	}
	end, last, err := binlog.ReadEnd(path)
	must(t, err)
	at := slices.MaxFunc([]time.Time{last, time.Now()}, time.Time.Compare)
	m := xtra.Manifest{Name: xtra.BackupName(at, cluster), Cluster: cluster, Began: at, Copied: at, Ended: at, Executed: end}
	manifest, err := xtra.EncodeManifest(m)
	must(t, err)
	must(t, objects.Write(t.Context(), s.Objects(), m.Name+"/"+xtra.ManifestFile, manifest))
	prune := func(inUse bool) {
		r := retention(s)
		r.InUse = func(string) (int, bool) { return math.MaxInt, inUse }
		_, _, err := r.Prune(t.Context(), at.Add(time.Hour))
		must(t, err)
	}
	prune(true)
	has("binlog.000002.zst binlog.000003")
	prune(false)
	must(t, s.Remove(t.Context(), m.Name))
	if left, err := s.Objects().List(t.Context(), ""); err != nil || len(left) > 0 {
		t.Errorf("a stale archive leaves %v; %v", left, err)
	}
}
