package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ha/backup/objects"
	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/replay"
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// flaky is a store that counts what is written to it, and can be made to fail.
type flaky struct {
	objects.Store
	down  atomic.Bool
	bytes atomic.Int64
}

func (f *flaky) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if f.down.Load() {
		return errors.New("the store is down")
	}
	f.bytes.Add(size)
	return f.Store.Put(ctx, name, r, size)
}

// shipRig adds a spool, a bucket and keys to a rig.
type shipRig struct {
	*rig
	spool, old string // old holds the whole files that an older release uploaded
	bucket     *flaky
	keys       crypt.IdentityFile
}

func (r *shipRig) inBucket(keys crypt.IdentityFile) *Stored {
	return NewStored("the bucket", Dir(r.old), r.bucket, keys)
}

func (r *shipRig) newKey() crypt.Recipients {
	private, public, err := crypt.NewIdentity()
	ok(r.t, err)
	text, _ := os.ReadFile(string(r.keys))
	ok(r.t, os.WriteFile(string(r.keys), append(text, private+"\n"...), 0o600))
	return crypt.Recipients{public}
}

func (r *shipRig) restart(to crypt.Recipients) {
	r.stop()
	r.start(Config{Spool: r.spool, Recipients: to, Interval: time.Second, Bucket: func(string) *Stored { return r.inBucket("") }})
}

// write commits rows, and waits until the bucket has them.
func (r *shipRig) write(rows int, text string) {
	r.t.Helper()
	for range rows {
		r.Exec(fmt.Sprintf("INSERT INTO app.t (v) VALUES ('%s')", text))
	}
	r.commit(r.executed())
	r.shipped()
}

func (r *shipRig) shipped() {
	r.t.Helper()
	want := r.executed()
	polltest.Eventually(r.t, 30*time.Second, "the logs in the bucket", func() bool {
		reach, err := r.a.Reach(r.ctx)
		return err == nil && reach.End.Equal(want)
	})
}

// fetched returns decrypted copies of all logs.
func (r *shipRig) fetched(s *Stored) (paths []string) {
	r.t.Helper()
	dir := r.t.TempDir()
	for _, l := range indexOf(r.t, s).Logs {
		if l.Damage != "" {
			r.t.Fatal(l.Damage)
		}
		path, err := Fetch(r.ctx, s, l.Name, dir)
		ok(r.t, err)
		paths = append(paths, path)
	}
	return paths
}

// whole checks that the directory and the bucket have exactly the server's transactions.
func (r *shipRig) whole() {
	r.t.Helper()
	want := r.transactions(r.files(r.Config.DataDir))
	for _, s := range []*Stored{Dir(r.dir).stored(r.keys), r.inBucket(r.keys)} {
		if got := r.transactions(r.fetched(s)); !bytes.Equal(got, want) {
			r.t.Fatalf("%s has %d bytes of transactions, not the server's %d", s, len(got), len(want))
		}
	}
}

func TestShipping(t *testing.T) {
	r := &shipRig{rig: newRig(t), spool: t.TempDir(), old: t.TempDir(), bucket: &flaky{Store: objects.Dir(t.TempDir())}, keys: crypt.IdentityFile(filepath.Join(t.TempDir(), "key"))}
	backup := r.executed()
	copied := mysqltest.Config(t, t.TempDir())
	r.Snapshot(r.ctx, copied.DataDir)

	// An older release has archived, and uploaded its closed files and a part of the open one.
	r.insert(25)
	r.commit(r.executed())
	r.run()
	r.archived(r.executed())
	r.stop()
	for _, name := range r.files(r.dir) {
		text, err := os.ReadFile(name)
		ok(t, err)
		if !strings.HasSuffix(name, binlog.CompressedSuffix) {
			text = text[:len(text)-10]
		}
		ok(t, os.WriteFile(filepath.Join(r.old, filepath.Base(name)), text, 0o600))
	}
	r.restart(nil)
	r.write(3, "plain")
	before := r.bucket.bytes.Load()
	r.write(1, "plain")
	if sent := r.bucket.bytes.Load() - before; sent > 1500 {
		t.Errorf("%d bytes were uploaded for one row", sent)
	}
	if _, isDir := Open(r.dir, "").(Dir); !isDir {
		t.Error("the directory has pieces without encryption")
	}
	r.whole()

	const marker = "MARKER"
	r.restart(r.newKey())
	r.write(2, marker)
	r.write(2, marker)
	r.bucket.down.Store(true)
	r.insert(20)
	r.commit(r.executed())
	polltest.Eventually(t, 30*time.Second, "a problem", func() bool { return r.a.UploadProblem() != "" })
	if reach, err := r.a.Reach(r.ctx); err != nil || reach.End.Equal(r.executed()) {
		t.Errorf("a failed upload counts: %+v, %v", reach, err)
	}
	r.bucket.down.Store(false)
	r.shipped()
	r.whole()

	r.stop()
	ok(t, os.RemoveAll(r.spool)) // the host was replaced, and the key changed
	second := r.newKey()
	r.restart(second)
	r.write(2, marker)
	r.write(2, marker)
	r.write(30, marker)
	r.stop()
	unmerged := len(r.fetched(r.inBucket(r.keys)))
	for _, after := range []time.Duration{0, time.Minute, 2 * mergedFor} {
		ok(t, r.a.tidy(r.ctx, time.Now().Add(after)))
		r.whole()
	}
	all, err := listPieces(r.ctx, r.bucket)
	if merged := len(r.fetched(r.inBucket(r.keys))); err != nil || merged >= unmerged || len(all) != len(current(all)) {
		t.Errorf("%d logs were merged into %d: %v, %v", unmerged, merged, all, err)
	}
	if left, _ := filepath.Glob(filepath.Join(r.spool, "*", "binlog.*")); len(left) != 1 {
		t.Errorf("the spool keeps %v", left)
	}
	r.hidden(marker)
	r.unpacksWithStandardTools()
	r.refusesDamage()

	r.restart(nil)
	r.write(2, "plain again")
	r.stop()
	r.whole()
	r.replayed(copied, backup, r.fetched(r.inBucket(r.keys)))

	for _, s := range []*Stored{Dir(r.dir).stored(""), r.inBucket("")} { // pruning needs no key
		if gone, err := Prune(r.ctx, s, 0); err != nil || len(gone) > 0 {
			t.Errorf("logs that must be kept were pruned: %v, %v", gone, err)
		}
		_, err := Prune(r.ctx, s, math.MaxInt)
		ok(t, err)
		if names, err := s.Names(r.ctx); err != nil || Number(names[len(names)-1])-Number(names[0]) != minFiles-1 {
			t.Errorf("%s keeps %v, %v", s, names, err)
		}
	}
}

// hidden checks that text is in no file of the directory or the bucket, even after decompression.
func (r *shipRig) hidden(text string) {
	for _, dir := range []string{r.dir, r.bucket.String()} {
		ok(r.t, filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			data, err := os.ReadFile(name)
			if in, failed := NewStored("", Dir(dir), objects.Dir(filepath.Dir(name)), "").Open(r.ctx, e.Name()); failed == nil {
				log, _ := io.ReadAll(in)
				data, err = append(data, log...), in.Close()
			}
			if bytes.Contains(data, []byte(text)) {
				r.t.Errorf("%s can be read without the key", name)
			}
			return err
		}))
	}
}

// unpacksWithStandardTools runs the commands from the guide.
func (r *shipRig) unpacksWithStandardTools() {
	for _, tool := range []string{"age", "zstd"} {
		if _, err := exec.LookPath(tool); err != nil {
			r.t.Logf("not unpacked with standard tools: %v", err)
			return
		}
	}
	guide, err := os.ReadFile("../../docs/guides/archive.md")
	ok(r.t, err)
	script := regexp.MustCompile("(?s)```\n(for f in [^`]*age -d[^`]*)```").FindSubmatch(guide)
	if script == nil {
		r.t.Fatal("the guide does not show how to unpack the logs")
	}
	cmd := exec.CommandContext(r.ctx, "sh", "-ec", strings.NewReplacer("/backup/binlogs", r.dir, "/etc/ha/backup.key", string(r.keys)).Replace(string(script[1])))
	cmd.Dir = r.t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("%v: %s", err, out)
	}
	c := mysqltest.Config(r.t, r.t.TempDir())
	ok(r.t, os.MkdirAll(c.DataDir, 0o750))
	found, err := replay.New(mysqlctl.New(c, nil)).Prepare(r.ctx, gtid.Set{}, append(r.files(r.dir), r.files(cmd.Dir)...), binlog.Until{})
	if err != nil || !found.Set.Equal(r.executed()) {
		r.t.Errorf("the unpacked logs hold %s, not %s: %v", found.Set, r.executed(), err)
	}
}

// refusesDamage checks that damage anywhere in a piece is reported as such, and a wrong key as a wrong key.
func (r *shipRig) refusesDamage() {
	name := indexOf(r.t, r.inBucket("")).End().Name
	path := filepath.Join(r.bucket.String(), name)
	good, err := os.ReadFile(path)
	ok(r.t, err)
	read := func(keys crypt.IdentityFile, data []byte) error {
		ok(r.t, os.WriteFile(path, data, 0o600))
		in, err := r.inBucket(keys).Open(r.ctx, name)
		if err != nil {
			return err
		}
		defer in.Close()
		_, err = io.Copy(io.Discard, in)
		return err
	}
	for i := 0; i < len(good); i += 7 {
		flipped := bytes.Clone(good)
		flipped[i] ^= 1
		for _, data := range [][]byte{flipped, good[:i]} {
			if err := read(r.keys, data); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), name) {
				r.t.Errorf("damage at byte %d of %d: %v", i, len(data), err)
			}
		}
	}
	other := &shipRig{rig: r.rig, keys: crypt.IdentityFile(filepath.Join(r.t.TempDir(), "key"))}
	other.newKey()
	for _, keys := range []crypt.IdentityFile{"", other.keys} {
		if err := read(keys, good); coded.CodeOf(err) != coded.CodeBackupKey || !strings.Contains(err.Error(), name) {
			r.t.Errorf("with the keys %q: %v", keys, err)
		}
	}
	ok(r.t, read(r.keys, good))
}

// A month with one small transaction in each interval leaves few pieces, and stores each byte only a few times.
func TestMergingBoundsThePieces(t *testing.T) {
	var have []piece
	var end, again int64
	for i := range 30 * 8640 {
		have, end = append(have, piece{1, end, end + 250}), end+250
		if i%int(tidyEvery/(10*time.Second)) != 0 {
			continue
		}
		if p := toMerge(have, false); p.size() > 0 {
			have, again = current(append(have, p)), again+p.size()
		}
		if len(have) > maxPieces {
			t.Fatalf("%d pieces after %d intervals", len(have), i)
		}
	}
	if again > 10*end {
		t.Errorf("%d bytes were stored again for a log of %d", again, end)
	}
}

// Transactions become safe in bursts. The wait for a burst must not add to the interval.
func TestDue(t *testing.T) {
	const interval = 10 * time.Second
	for _, tc := range []struct {
		name              string
		more              bool
		since, lastCommit time.Duration
		want              bool
	}{
		{"idle", false, interval, time.Hour, false},
		{"idle for long", false, idleEvery, time.Hour, true},
		{"within the interval", true, 5 * time.Second, 6 * time.Second, false},
		{"the last shipment was behind", true, 5 * time.Second, interval, true},
		{"a replica that lags", true, time.Second, time.Hour, false},
		{"the primary's clock is ahead", true, interval, -time.Hour, true},
	} {
		now, last := Status{}, Status{UpTo: time.Now().Add(-tc.lastCommit)}
		if tc.more {
			now.end.Size++
		}
		if got := due(&now, &last, tc.since, interval); got != tc.want {
			t.Errorf("%s: %v", tc.name, got)
		}
	}
}

// A temporary archive goes on after a gap that no member fills, and keeps its logs only until the bucket has them.
func TestTemporaryArchive(t *testing.T) {
	r := &shipRig{rig: newRig(t), spool: t.TempDir(), old: t.TempDir(), bucket: &flaky{Store: objects.Dir(t.TempDir())}}
	start := func(temporary bool, waited time.Duration) {
		r.stop()
		r.gapSince = time.Now().Add(-waited)
		r.start(Config{Spool: r.spool, Temporary: temporary, Interval: time.Second, Bucket: func(string) *Stored { return r.inBucket("") },
			Fill: func(context.Context, gtid.Set, gtid.Set, func(binlog.Event) error) error {
				return errors.New("no member has them")
			}})
	}
	start(true, 0)
	r.write(1, "before the gap")
	r.stop()
	before := r.executed()
	r.insert(2)
	r.purge()
	purged := r.executed()
	start(true, 0)
	r.problem(coded.CodeArchiveGap)
	start(false, gapTimeout)
	r.problem(coded.CodeArchiveGap)
	start(true, gapTimeout)
	r.write(1, "after the gap")
	logs := indexOf(t, r.inBucket("")).Logs
	if i := slices.IndexFunc(logs, func(l Log) bool { return l.Before.Equal(purged) }); i < 1 || !logs[i-1].After.Equal(before) {
		t.Errorf("the bucket hides the gap from %s to %s: %+v", before, purged, logs)
	}
	if reach, err := r.a.Reach(r.ctx); err != nil || !reach.Begin.Equal(purged) {
		t.Errorf("the logs are said to begin at %s, not at %s: %v", reach.Begin, purged, err)
	}

	r.bucket.down.Store(true)
	uploaded := r.executed()
	r.insert(80)
	r.commit(r.executed())
	polltest.Eventually(t, 30*time.Second, "the logs in the directory", func() bool { return r.a.Status().Has.Equal(r.executed()) })
	r.stop()
	r.bucket.down.Store(false)
	ok(t, r.a.tidy(r.ctx, time.Now()))
	if kept := indexOf(t, Dir(r.dir)).Logs; len(kept) <= minFiles || !uploaded.Contains(kept[0].Before) {
		t.Fatalf("logs that the bucket lacks were deleted: %+v", kept)
	}
	ok(t, errors.Join(r.a.shipToDir(r.ctx), r.a.upload(r.ctx)))
	r.shipped()
	ok(t, r.a.tidy(r.ctx, time.Now()))
	if left := r.files(r.dir); len(left) != minFiles {
		t.Errorf("the directory keeps %v", left)
	}
}
