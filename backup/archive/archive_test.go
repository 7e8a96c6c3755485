package archive

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/klauspost/compress/zstd"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/replay"
)

//ha:package mysql=test mariadb=long mysql-9=release

// cluster fakes the replicated state's set of safe transactions.
type cluster struct {
	mu      sync.Mutex
	safe    gtid.Set
	changed chan struct{}
}

func (c *cluster) Safe() (gtid.Set, bool, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.safe, true, c.changed
}

func (c *cluster) commit(set gtid.Set) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.changed)
	c.safe, c.changed = set, make(chan struct{})
}

// rig combines a server, its archive and a fake cluster.
type rig struct {
	t *testing.T
	*mysqltest.Node
	cluster
	dir  string
	ctx  context.Context
	stop func()
	a    *Archive
	// gapSince is when the next archive is taken to have found a gap.
	gapSince time.Time
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, Node: mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...), dir: filepath.Join(t.TempDir(), "archive")}
	r.ctx, r.changed, r.stop = mysqltest.Ctx(t, 3*time.Minute), make(chan struct{}), func() {}
	t.Cleanup(func() { r.stop() })
	r.run()
	r.problem(coded.CodeArchiveFailed) // there is no such directory
	r.stop()
	if err := os.Mkdir(r.dir, 0o750); err != nil {
		t.Fatal(err)
	}
	return r
}

// run starts the archive; r.stop stops it.
func (r *rig) run() { r.start(Config{}) }

func (r *rig) start(c Config) {
	c.Dir, c.Source, c.Safe, c.Size, c.Log = r.dir, r.Node.Binlogs, r.Safe, 4<<10, cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	r.a = New(c)
	r.a.gapSince = r.gapSince
	ctx, cancel := context.WithCancel(r.ctx)
	done := make(chan struct{})
	go func() { r.a.Run(ctx); close(done) }()
	r.stop = func() { cancel(); <-done; r.stop = func() {} }
}

// files lists the files in a directory that match a prefix.
func (r *rig) files(dir string) []string {
	r.t.Helper()
	var out []string
	found, _ := filepath.Glob(filepath.Join(dir, "binlog.0*"))
	for _, name := range found {
		if ext := filepath.Ext(name); ext != ".part" && ext != ".idx" { // MariaDB 11 keeps an index of each log
			out = append(out, name)
		}
	}
	return out
}

// holds returns the set that PrepareReplay finds in the archive, checking gaps and checksums.
func (r *rig) holds() (gtid.Set, error) {
	c := mysqltest.Config(r.t, r.t.TempDir())
	if err := os.MkdirAll(c.DataDir, 0o750); err != nil {
		return gtid.Set{}, err
	}
	found, err := replay.New(mysqlctl.New(c, nil)).Prepare(r.ctx, gtid.Set{}, r.files(r.dir), binlog.Until{})
	return found.Set, err
}

// archived waits until the archive holds a set, no more and no less.
func (r *rig) archived(want gtid.Set) {
	r.t.Helper()
	polltest.Succeeds(r.t, 20*time.Second, "the archive holds "+want.String(), polltest.Described(func() (bool, string) {
		got, err := r.holds() // fails if a file is renamed while it is being compressed
		return err == nil && got.Equal(want), fmt.Sprintf("it holds %s; %v; %+v", got, err, r.a.Status())
	}))
}

// problem waits until the archive reports a problem.
func (r *rig) problem(code string) {
	r.t.Helper()
	polltest.Eventually(r.t, 20*time.Second, code, func() bool { return r.a.Status().Code == code })
}

// transactions are the bytes of all transactions in logs.
func (r *rig) transactions(names []string) []byte {
	r.t.Helper()
	var out []byte
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err == nil && strings.HasSuffix(name, binlog.CompressedSuffix) {
			z, _ := zstd.NewReader(nil)
			text, err = z.DecodeAll(text, nil)
			z.Close()
		}
		if err != nil {
			r.t.Fatal(err)
		}
		for text = text[4:]; len(text) > 0; {
			size := binary.LittleEndian.Uint32(text[9:])
			switch replication.EventType(text[4]) {
			case replication.FORMAT_DESCRIPTION_EVENT, replication.PREVIOUS_GTIDS_EVENT, replication.ROTATE_EVENT, replication.STOP_EVENT,
				replication.MARIADB_GTID_LIST_EVENT, replication.MARIADB_BINLOG_CHECKPOINT_EVENT:
			default:
				out = append(out, text[:size]...)
			}
			text = text[size:]
		}
	}
	return out
}

// replayed applies the archive to a copy of the server. Sequence numbers restart in each of the
// server's logs, and the parallel applier depends on them.
func (r *rig) replayed(c mysqlctl.Config, have gtid.Set, files []string) {
	r.t.Helper()
	c.ServerID = replay.ServerID
	c.Options = append(c.Options, "--skip-networking", "--relay-log=relay-bin", "--relay-log-index=relay-bin.index")
	n := mysqltest.Wrap(r.t, c)
	found, err := replay.New(n.Server).Prepare(r.ctx, have, files, binlog.Until{})
	if err == nil {
		err = n.Start(r.ctx)
	}
	if err == nil {
		err = replay.New(n.Server).Apply(r.ctx, found.Set, 10*time.Second, func(uint64) {})
	}
	if err != nil {
		r.t.Fatal(err)
	}
	const query = "SELECT * FROM app.t ORDER BY id"
	if got, want := n.Rows(query), r.Rows(query); got != want || want == "" {
		r.t.Errorf("replayed are %q, not %q", got, want)
	}
	if log, err := os.ReadFile(c.LogFile); err != nil || strings.Contains(string(log), "inconsistent") {
		r.t.Errorf("the applier gets inconsistent input: %v\n%s", err, log)
	}
}

func (r *rig) insert(rows int) {
	r.t.Helper()
	for i := range rows {
		r.Exec(fmt.Sprintf("INSERT INTO app.t (v) VALUES ('row %d')", i))
	}
}

// purge deletes the server's logs. MariaDB keeps a log until InnoDB has synced its commits.
func (r *rig) purge() {
	r.t.Helper()
	r.Exec("FLUSH BINARY LOGS")
	polltest.Eventually(r.t, 20*time.Second, "the purge", func() bool {
		logs := r.files(r.Config.DataDir)
		r.Exec("PURGE BINARY LOGS TO '" + filepath.Base(logs[len(logs)-1]) + "'")
		return len(r.files(r.Config.DataDir)) == 1
	})
}

func (r *rig) executed() gtid.Set { return r.MustStatus().Executed }

// Safe transactions are archived byte for byte, without gaps or duplicates, however the dump or
// the agent is interrupted. Other transactions are held back.
func TestArchive(t *testing.T) {
	r := newRig(t)
	other := []string{"SET gtid_next = 'AUTOMATIC:tagged'", "INSERT INTO app.t (v) VALUES ('tagged')", "SET gtid_next = 'AUTOMATIC'"}
	compress := []string{"SET GLOBAL binlog_transaction_compression = ON", "SET SESSION binlog_transaction_compression = ON"}
	reader, gtidLine := "mysqlbinlog", "GTID_NEXT"
	if mysqltest.OnMariaDB(t) {
		other = []string{"SET STATEMENT server_id = 77 FOR INSERT INTO app.t (v) VALUES ('another server')"}
		compress, reader, gtidLine = []string{"SET GLOBAL log_bin_compress = ON, GLOBAL log_bin_compress_min_len = 10"}, "mariadb-binlog", "gtid_seq_no"
	}
	r.Exec(append(other, "FLUSH BINARY LOGS")...)
	backup := r.executed()
	copied := mysqltest.Config(t, t.TempDir())
	r.Snapshot(r.ctx, copied.DataDir)
	r.insert(29)
	fork := r.executed()
	r.insert(1)
	safe := r.executed()
	r.commit(safe)
	r.Exec(slices.Concat(compress, other, []string{"CREATE TABLE app.other (id INT PRIMARY KEY)", "FLUSH BINARY LOGS"})...)
	r.insert(30)
	r.run()
	r.archived(safe)
	if st := r.MustStatus(); len(st.DumpThreads) != 0 || st.Source.Clients != 0 {
		t.Errorf("it is taken for a replica: %+v", st)
	}

	r.commit(r.executed())
	r.archived(r.executed())
	if err := r.Primary.KillOwnSessions(r.ctx); err != nil { // as an agent's start does
		t.Fatal(err)
	}
	r.insert(10)
	r.commit(r.executed())
	r.archived(r.executed())

	polltest.Eventually(t, 10*time.Second, "word of what it has", func() bool { return r.a.Status().Has.Equal(r.executed()) })

	r.stop()
	files := r.files(r.dir)
	last := files[len(files)-1]
	if err := os.WriteFile(filepath.Join(r.dir, "binlog.999999.part"), []byte("\xfebin\x01\x02"), 0o600); err != nil { // a partly written next file
		t.Fatal(err)
	}
	st, err := os.Stat(last)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(last, st.Size()-7); err != nil {
		t.Fatal(err)
	}
	r.insert(10)
	r.commit(r.executed())
	r.run()
	r.archived(r.executed())
	r.stop()

	r.fetchesWithin(safe)
	r.fetchesWithin(fork)
	files = r.files(r.dir)
	packed := 0
	for _, name := range files {
		if strings.HasSuffix(name, binlog.CompressedSuffix) {
			packed++
		}
	}
	if packed == 0 || packed != len(files)-1 {
		t.Errorf("%d of %d files are compressed", packed, len(files))
	}
	if want, got := r.transactions(r.files(r.Config.DataDir)), r.transactions(files); !bytes.Equal(got, want) {
		t.Errorf("%d bytes of transactions are archived, not the server's %d", len(got), len(want))
	}
	out, err := exec.Command(filepath.Join(filepath.Dir(r.Config.Mysqld), reader), "--no-defaults", "--verify-binlog-checksum", files[len(files)-1]).CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte(gtidLine)) {
		t.Errorf("mysqlbinlog: %v\n%s", err, out)
	}
	logs := indexOf(t, Dir(r.dir)).Logs
	needed := slices.IndexFunc(logs, func(l Log) bool { return !backup.Contains(l.After) })
	removed, err := Prune(r.ctx, Dir(r.dir), Number(logs[needed].Name))
	if err != nil {
		t.Fatal(err)
	}
	if left := r.files(r.dir); len(left)+len(removed) != len(files) { // the backup may end within the first
		t.Errorf("removed are %v, left %v", removed, left)
	}
	r.replayed(copied, backup, r.files(r.dir))
	if removed, err = Prune(r.ctx, Dir(r.dir), math.MaxInt); err != nil || len(removed) == 0 || len(r.files(r.dir)) != minFiles {
		t.Errorf("without a backup that needs them %v are removed, and %v left; %v", removed, r.files(r.dir), err)
	}
	if at := r.a.Status().UpTo; time.Since(at) > 5*time.Minute || time.Since(at) < -time.Minute {
		t.Errorf("archived up to %s", at)
	}
}

// Another server supplies what the archive's own server no longer has, even if its first copy breaks off.
func TestArchiveFillsGapFromAnotherServer(t *testing.T) {
	r := newRig(t)
	r.insert(5)
	r.commit(r.executed())
	r.run()
	r.archived(r.executed())
	r.stop()
	have := r.executed()
	r.Exec("CREATE TABLE app.large (v LONGBLOB)", "INSERT INTO app.large VALUES (REPEAT('x', 1000000))")
	r.insert(5)
	missing := r.executed()
	var copied bytes.Buffer
	if err := r.Binlogs.CopyTransactions(r.ctx, &copied, have, missing); err != nil {
		t.Fatal(err)
	}
	r.purge()
	r.insert(5)
	r.commit(r.executed())

	sending := func(size int) Config {
		return Config{Fill: func(_ context.Context, has, upTo gtid.Set, each func(binlog.Event) error) error {
			if !upTo.Equal(missing) {
				t.Errorf("it asks for %s, not %s", upTo, missing)
			}
			skips := false
			return binlog.ReadCopy(bytes.NewReader(copied.Bytes()[:size]), func(s binlog.Event) error {
				if b := s.Begins; b != nil {
					skips = has.Has(b.UUID, b.Tag, b.Number)
				}
				if skips {
					return nil
				}
				return each(s)
			})
		}}
	}
	var logged bytes.Buffer
	empty := sending(len(replication.BinLogFileHeader)) // as from a member that cannot read its logs
	empty.Log = slog.New(slog.NewTextHandler(&logged, nil))
	r.start(empty)
	r.problem(coded.CodeArchiveGap)
	r.stop()
	if strings.Contains(logged.String(), "archived transactions") {
		t.Errorf("an empty copy counts as complete:\n%s", &logged)
	}
	r.start(sending(copied.Len() / 2))
	r.problem(coded.CodeArchiveGap)
	r.stop()
	r.start(sending(copied.Len()))
	r.archived(r.executed())
	r.problem("")
}

// The archive stays unchanged if the server's history does not continue it.
func TestArchiveStopsOnDiscontinuity(t *testing.T) {
	r := newRig(t)
	r.insert(5)
	r.commit(r.executed())
	r.run()
	r.archived(r.executed())
	r.stop()
	have := r.executed()

	other := New(Config{Dir: r.dir})
	release, err := lock(r.dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := other.archive(r.ctx); coded.CodeOf(err) != coded.CodeArchiveFailed {
		t.Errorf("two agents with one archive: %v", err)
	}
	release()

	r.insert(5)
	r.purge()
	r.commit(r.executed())
	r.run()
	r.problem(coded.CodeArchiveGap)
	if has := r.a.Status().Has; !has.Equal(have) {
		t.Errorf("it has %s, and says %s", have, has)
	}
	r.stop()
	r.archived(have)

	r.Exec("RESET BINARY LOGS AND GTIDS")
	r.insert(1)
	r.commit(r.executed())
	r.run()
	r.problem(coded.CodeArchiveDiverged)
	r.commit(have) // the server only has to catch up
	r.problem("")
	r.stop()
	r.archived(have)

	// A new archive starts after the server's purged transactions.
	r.dir = t.TempDir()
	r.purge()
	purged := r.executed()
	r.insert(1)
	r.commit(r.executed())
	r.run()
	polltest.Eventually(t, 20*time.Second, "a new archive", func() bool { return len(r.files(r.dir)) == 1 })
	if _, err := r.holds(); !errors.Is(err, binlog.ErrGap) || !strings.Contains(err.Error(), purged.String()) {
		t.Errorf("it does not say what it begins behind: %v", err)
	}
}

// fetchesWithin checks that the copy of each log ends at the fork, whether that is before, in or after the log.
func (r *rig) fetchesWithin(fork gtid.Set) {
	r.t.Helper()
	for _, l := range indexOf(r.t, Dir(r.dir)).Logs {
		path, err := FetchWithin(r.ctx, Dir(r.dir), l.Name, r.t.TempDir(), fork)
		ok(r.t, err)
		got, _, err := binlog.ReadEnd(path)
		if want := l.After.Intersect(fork).Union(l.Before); err != nil || !got.Union(l.Before).Equal(want) {
			r.t.Errorf("%s within %s ends at %s, not at %s: %v", l.Name, fork, got, want, err)
		}
	}
}
