package engine

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ha/api"
	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/xtra"
)

// slow is a throttle, in bytes per second, that leaves time to interrupt a copy.
const slow = 20 << 20

// donorOf returns the Donor of a running server.
func donorOf(t *testing.T, n *mysqltest.Node) *Donor {
	return &Donor{Source: Source{Server: n.Config, Log: mysqltest.Logger(t)}, Node: "n1", Dir: n.Config.DataDir + ".tool",
		Version: func(context.Context) (string, error) { return n.Cloner.Inspected().Version, nil }}
}

// realDonor returns a MariaDB with about 80 MB of data, and its Donor.
func realDonor(t *testing.T) (*mysqltest.Node, *Donor) {
	needsMariaDB(t)
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1, withPassword)...)
	n.Exec("CREATE TABLE app.aria (id INT PRIMARY KEY) ENGINE=Aria", "INSERT INTO app.aria VALUES (1), (2)",
		// Random bytes, because compressible data would be sent too quickly.
		"CREATE TABLE app.big (id INT PRIMARY KEY, n INT DEFAULT 0, b LONGBLOB) AS SELECT seq AS id, 0 AS n, CONCAT(RANDOM_BYTES(1024), RANDOM_BYTES(300)) AS b FROM app.seq_1_to_48000")
	return n, donorOf(t, n)
}

// recipient returns a server with an empty data directory that is ready for a copy, and the engine on its host.
func recipient(t *testing.T, edit ...func(*mysqlctl.Config)) (*mysqltest.Node, xtra.Place, Engine) {
	t.Helper()
	c := mysqltest.Config(t, t.TempDir())
	for _, e := range edit {
		e(&c)
	}
	p := xtra.Place{DataDir: c.DataDir}
	must(t, os.Mkdir(c.DataDir, 0o750))
	must(t, p.Prepare())
	return mysqltest.Wrap(t, c), p, MariaDBBackup.InstalledWith(c.Mysqld)
}

// copyOf returns a stopped server with a copy of the donor's data.
func copyOf(t *testing.T, d *Donor, throttle int64, progress func(api.BackupProgress), edit ...func(*mysqlctl.Config)) *mysqltest.Node {
	t.Helper()
	addr, client := serve(t, d)
	n, p, e := recipient(t, edit...)
	must(t, p.Take(t.Context(), func(ctx context.Context, dir string) error {
		_, err := e.Fetch(ctx, client, addr, dir, throttle, progress)
		return err
	}))
	nothingLeft(t, d, p)
	must(t, p.Swap())
	return n
}

func quiet(api.BackupProgress) {}

// follows checks that a copy can replicate from source, and then has the same GTIDs and rows.
func follows(t *testing.T, n, source *mysqltest.Node, tables string) {
	t.Helper()
	must(t, n.Replica.Follow(mysqltest.Ctx(t, time.Minute), source.Source(), false))
	mysqltest.CaughtUp(t, source, n)
	if have, want := n.MustStatus(), source.MustStatus(); !have.Executed.Equal(want.Executed) || have.ServerUUID == want.ServerUUID {
		t.Errorf("the copy %s has %s, and its source %s has %s", have.ServerUUID, have.Executed, want.ServerUUID, want.Executed)
	}
	if have, want := n.Rows("CHECKSUM TABLE "+tables), source.Rows("CHECKSUM TABLE "+tables); have != want {
		t.Errorf("the copy has %s, and its source has %s", have, want)
	}
}

// A copy taken under load replicates from its donor, which proves that its position is exact. Being
// one transaction off would stop replication or change the checksums.
//
//ha:run mariadb=ci disk
func TestMariaDBCopyFollowsItsDonor(t *testing.T) {
	src, d := realDonor(t)
	// Each transaction of the load adds one to the position and one to the rest, so the result never changes.
	const balance = "SELECT SUBSTRING_INDEX(@@gtid_binlog_pos, '-', -1) - (SELECT COUNT(*) FROM app.t) - (SELECT SUM(n) FROM app.big)"
	want := src.Value(balance)
	for _, throttle := range []int64{slow, 0} {
		stop := load(t, src)
		before := src.MustStatus().Executed
		var sawArgs, sawCopied atomic.Bool
		dst := copyOf(t, d, throttle, func(at api.BackupProgress) {
			sawCopied.Store(sawCopied.Load() || at.Done > 1<<20)
			for _, line := range processes(t, d.Dir) {
				sawArgs.Store(true)
				if strings.Contains(line, "c#d") {
					t.Errorf("the password is for all to see: %s", line)
				}
			}
		})
		if throttle > 0 && (!sawArgs.Load() || !sawCopied.Load()) {
			t.Errorf("the tool was seen: %v; progress was reported: %v", sawArgs.Load(), sawCopied.Load())
		}
		must(t, dst.Start(mysqltest.Ctx(t, time.Minute)))
		if n := stop(); n == 0 {
			t.Error("there was no load")
		}
		if has := dst.MustStatus().Executed; !has.Contains(before) {
			t.Errorf("the copy has %s, but the donor had %s before", has, before)
		}
		if have := dst.Value(balance); have != want {
			t.Errorf("the copy's position is %s ahead of its rows, and the donor's %s", have, want)
		}
		follows(t, dst, src, "app.big, app.t, app.aria")
	}
}

// writeAs commits a row in the name of another server, in the given domain.
func writeAs(n *mysqltest.Node, domain, serverID int) {
	n.Exec(fmt.Sprintf("BEGIN NOT ATOMIC SET SESSION gtid_domain_id = %d, server_id = %d; INSERT INTO app.t (v) VALUES ('other'); "+
		"SET SESSION gtid_domain_id = 0, server_id = @@global.server_id; END", domain, serverID))
}

// A copy has the last GTID of every server, although the tool records at most one for each domain. That holds with
// settings that ha or the tool cannot guess, and after a crash at any step of the first start.
//
//ha:run mariadb=ci disk
func TestMariaDBCopyHasExactGTIDs(t *testing.T) {
	needsMariaDB(t)
	keys := filepath.Join(t.TempDir(), "keys")
	must(t, os.WriteFile(keys, []byte("1;"+strings.Repeat("5a", 32)+"\n"), 0o600))
	for name, options := range map[string][]string{
		"small pages": {"--innodb-page-size=8k"},
		"encrypted":   {"--plugin-load-add=file_key_management", "--file-key-management-filename=" + keys, "--innodb-encrypt-tables", "--innodb-encrypt-log"},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := mysqltest.Ctx(t, 5*time.Minute)
			with := func(c *mysqlctl.Config) { c.Options = append(c.Options, options...) }
			c := mysqltest.Config(t, t.TempDir())
			with(&c)
			src := mysqltest.Wrap(t, c)
			must(t, src.Initialize(ctx))
			must(t, src.Start(ctx))
			src.Exec("CREATE DATABASE app", "CREATE TABLE app.t (v TEXT)")
			writeAs(src, 0, 7)
			src.Exec("FLUSH BINARY LOGS")
			writeAs(src, 3, 8)
			writeAs(src, 0, 9)
			want := src.MustStatus().Executed

			logs := filepath.Join(t.TempDir(), "binlog")
			must(t, os.WriteFile(logs+".state", []byte("0-5-500\n"), 0o600)) // left by the data that the copy replaces
			dst := copyOf(t, donorOf(t, src), 0, quiet, with, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--log-bin="+logs) })
			for _, step := range []string{"the first start", "a crash before the file was removed", "a later crash"} {
				if strings.Contains(step, "removed") {
					must(t, mysqlctl.SetCopiedGTIDs(dst.Config.DataDir, want))
				}
				must(t, dst.Start(ctx))
				position, _ := gtid.Parse(dst.Value("SELECT @@global.gtid_slave_pos"))
				if have := dst.MustStatus().Executed; !have.Equal(want) || len(want.State()) != 4 || !slices.Equal(position.State(), want.Latest()) {
					t.Errorf("after %s, the copy has %s and replicates from %s; the donor has %s", step, have, position, want)
				}
				if rows := dst.Value("SELECT COUNT(*) FROM app.t"); rows != "3" {
					t.Errorf("after %s, the copy has %s rows", step, rows)
				}
				must(t, dst.Kill(ctx))
			}
		})
	}
}

// A parallel applier lets the tool pass while later transactions are prepared and wait for an earlier one.
// The copy contains them, but not their GTIDs.
//
//ha:run mariadb=ci disk
func TestMariaDBCopyOfParallelApplier(t *testing.T) {
	needsMariaDB(t)
	nodes := mysqltest.Start(t, 2, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--slave-parallel-threads=4") })
	primary, replica := mysqltest.Primary(t, 0, nodes...), nodes[1]
	primary.Exec("INSERT INTO app.t VALUES (1, 'old'), (2, 'old')")
	mysqltest.CaughtUp(t, primary, replica)
	before := replica.MustStatus().Executed
	lock, err := replica.Root.BeginTx(t.Context(), nil)
	must(t, err)
	_, err = lock.Exec("SELECT * FROM app.t WHERE id = 1 FOR UPDATE")
	must(t, err)
	primary.Exec("UPDATE app.t SET v = 'new' WHERE id = 1", "INSERT INTO app.t VALUES (3, 'new')")
	polltest.Eventually(t, 30*time.Second, "a prepared transaction", func() bool {
		return replica.Value("SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'Waiting for prior transaction to commit'") != "0"
	})
	dst := copyOf(t, donorOf(t, replica), 0, quiet)
	must(t, lock.Rollback())
	must(t, dst.Start(mysqltest.Ctx(t, 2*time.Minute)))
	if have, rows := dst.MustStatus().Executed, dst.Rows("SELECT v FROM app.t"); !have.Equal(before) || rows != "old\nold\n" {
		t.Errorf("the copy has %s with the rows %q, and the donor had %s", have, rows, before)
	}
	follows(t, dst, primary, "app.t")
}

// While a commit waits for its acknowledgement, there is no copy. The tool gives up its place in the queue
// for the lock, and does so at once if the primary changes.
//
//ha:run mariadb=ci disk
func TestMariaDBCopyBehindWaitingCommit(t *testing.T) {
	needsMariaDB(t)
	src := mysqltest.Primary(t, 1, mysqltest.Start(t, 1)...)
	src.InsertWaiting("unacknowledged")
	queued := func() bool {
		return src.Value("SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE 'BACKUP STAGE BLOCK_COMMIT%'") != "0"
	}
	for then, want := range map[Role]string{Primary: "blocked the donor's commits for 10s", Changing: "the primary is changing"} {
		var role atomic.Int64
		role.Store(int64(Primary))
		s := Source{Server: src.Config, Role: func() Role { return Role(role.Load()) }}
		done := make(chan error, 1)
		dir := filepath.Join(t.TempDir(), "copy")
		go func() {
			done <- s.Copy(mysqltest.Ctx(t, time.Minute), MariaDBBackup.InstalledWith(src.Config.Mysqld), dir, func(int64, bool) {})
		}()
		polltest.Eventually(t, 30*time.Second, "the tool asks for the lock", queued)
		role.Store(int64(then))
		if err := <-done; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q: %v", want, err)
		}
		polltest.Eventually(t, 10*time.Second, "the request for the lock is gone", func() bool { return !queued() })
	}
	if waiting := src.MustStatus().Waiting; waiting != 1 {
		t.Errorf("%d commits wait", waiting)
	}
}

// nothingLeft checks that no tool is running and that its directory is gone.
func nothingLeft(t *testing.T, d *Donor, p xtra.Place) {
	t.Helper()
	polltest.Eventually(t, 10*time.Second, "tools and their directories gone", func() bool {
		_, err := os.Lstat(d.Dir)
		return err != nil && len(processes(t, d.Dir)) == 0 && len(processes(t, p.DataDir)) == 0
	})
}

//ha:run mariadb=ci disk
func TestMariaDBBrokenCopyIsNone(t *testing.T) {
	src, d := realDonor(t)
	defer load(t, src)()
	var flip atomic.Bool
	addr, client := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if flip.Load() {
			w = &bitFlipper{ResponseWriter: w}
		}
		d.ServeHTTP(w, r)
	}))
	kill := func(t *testing.T, words ...string) {
		t.Helper()
		found := processes(t, words...)
		if len(found) != 1 {
			t.Errorf("processes with %q: %v", words, found)
		}
		for pid := range found {
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Error(err)
			}
		}
	}
	for name, c := range map[string]struct {
		harm func(t *testing.T, p xtra.Place, cut, cancel func())
		want string
	}{
		"donor's tool killed":   {func(t *testing.T, _ xtra.Place, _, _ func()) { kill(t, "--backup", d.Dir) }, "mariadb-backup: signal: killed"},
		"unpacking tool killed": {func(t *testing.T, p xtra.Place, _, _ func()) { kill(t, "mbstream", p.DataDir) }, "mbstream: signal: killed"},
		"connection cut":        {func(_ *testing.T, _ xtra.Place, cut, _ func()) { cut() }, "lost the connection to the donor"},
		"canceled":              {func(_ *testing.T, _ xtra.Place, _, cancel func()) { cancel() }, context.Canceled.Error()},
		// Any checksum may detect it first: zstd's, the unpacking tool's or ours.
		"flipped byte": {func(*testing.T, xtra.Place, func(), func()) {}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			flip.Store(name == "flipped byte")
			_, p, e := recipient(t)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			through, cut := breakableProxy(t, addr)
			var harmed atomic.Bool
			err := p.Take(ctx, func(ctx context.Context, dir string) error {
				_, err := e.Fetch(ctx, client, through, dir, slow, func(at api.BackupProgress) {
					if at.Done > 8<<20 && harmed.CompareAndSwap(false, true) {
						c.harm(t, p, cut, cancel)
					}
				})
				if _, there := os.Lstat(dir); there == nil {
					t.Errorf("half a copy was left")
				}
				return err
			})
			if err == nil || !strings.Contains(err.Error(), c.want) || !harmed.Load() {
				t.Errorf("harmed %v: %v", harmed.Load(), err)
			}
			if _, err := os.Lstat(p.DataDir + ".new"); err == nil {
				t.Error("half a copy has a good name")
			}
			nothingLeft(t, d, p)
		})
	}
	// The donor still works.
	flip.Store(false)
	_, p, e := recipient(t)
	if _, err := e.Fetch(t.Context(), client, addr, p.DataDir+".copy", 0, func(api.BackupProgress) {}); err != nil {
		t.Error(err)
	}
}

// bitFlipper flips one bit in the middle of the response.
type bitFlipper struct {
	http.ResponseWriter
	sent int
}

func (f *bitFlipper) Write(p []byte) (int, error) {
	if before := f.sent; before < 20<<20 && before+len(p) >= 20<<20 {
		p = append([]byte(nil), p...)
		p[len(p)/2] ^= 1
	}
	f.sent += len(p)
	return f.ResponseWriter.Write(p)
}

func (f *bitFlipper) Unwrap() http.ResponseWriter { return f.ResponseWriter }

// breakableProxy forwards connections to addr until cut is called.
func breakableProxy(t *testing.T, addr string) (through string, cut func()) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(func() { cancel(); _ = l.Close() })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", addr)
			if err != nil {
				_ = in.Close()
				continue
			}
			context.AfterFunc(ctx, func() { _ = in.Close(); _ = out.Close() })
			for _, ends := range [][2]net.Conn{{in, out}, {out, in}} {
				go func() {
					_, _ = io.Copy(ends[0], ends[1])
					_ = ends[0].Close()
				}()
			}
		}
	}()
	return l.Addr().String(), cancel
}
