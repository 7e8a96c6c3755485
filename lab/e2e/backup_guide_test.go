package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"ha/backup"
	"ha/backup/objects"
	"ha/backup/s3"
	"ha/backup/s3/s3test"
	"ha/lab/load"
	"ha/lab/manual"
	"ha/mysqlctl/mysqltest"
)

// customer is a value in a table. It must not be readable in the bucket.
const customer = "Wilhelmina Quackenbush-Oyelaran"

// The settings and commands in the guides work as written, while clients write: encrypted, incremental backups to a bucket,
// undoing a DELETE and a DROP TABLE, opening a backup without ha, and a restore after all hosts are lost.
//
//ha:run mysql=long suite=backup-guide
//ha:run mariadb=long
func TestBackupGuide(t *testing.T) {
	for _, tool := range []string{"age", "zstd", "tar", "jq"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("needs %s on PATH", tool)
		}
	}
	g := &guide{e2e: newE2E(t, "127.0.223.0"), desk: t.TempDir()}
	g.bucket = s3test.Start(t, "127.0.224.2")
	var err error
	g.store, err = s3.Open(g.bucket)
	g.must(err)
	g.asAdmin("CREATE DATABASE shop", "CREATE TABLE shop.orders (id INT PRIMARY KEY, customer VARCHAR(100))",
		"CREATE USER admin IDENTIFIED BY 'for-this-test'", "GRANT ALL ON shop.* TO admin")
	g.order(100)

	full := g.schedule()
	g.undo("DELETE FROM shop.orders WHERE id > 10")
	g.order(100)
	g.undo("DROP TABLE shop.orders")
	g.openWithoutHa(full)
	g.loseAllHosts()
	g.unreadable(g.store.Objects())
}

// guide is a cluster and an operator who follows the guides.
type guide struct {
	*e2e
	bucket s3.Config
	store  *s3.Store
	desk   string // the operator's working directory, and the only place with the private key
	orders int64  // the rows in shop.orders
}

// block returns the first code block of a guide that contains text. It replaces each example value in pairs
// with the value that follows it.
func (g *guide) block(page, text string, pairs ...string) string {
	g.Helper()
	doc, err := manual.Read("docs/guides/"+page, "")
	g.must(err)
	blocks, _ := doc.Blocks()
	for _, b := range blocks {
		if !strings.Contains(b.Code, text) {
			continue
		}
		for pair := range slices.Chunk(pairs, 2) {
			if !strings.Contains(b.Code, pair[0]) {
				g.Fatalf("%s no longer has %q in:\n%s", page, pair[0], b.Code)
			}
		}
		return strings.NewReplacer(pairs...).Replace(b.Code)
	}
	g.Fatalf("%s has no code block with %q", page, text)
	return ""
}

// typed runs commands in the operator's shell, and returns their standard output.
func (g *guide) typed(commands string) string {
	g.Helper()
	ctx, cancel := context.WithTimeout(g.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", commands)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = g.desk, &stderr, time.Second
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(g.Binary)+":"+os.Getenv("PATH"), "HA_CONFIG="+filepath.Join(g.desk, "ha.toml"))
	out, err := cmd.Output()
	g.Logf("$ %s\n%s%s", strings.TrimSpace(commands), &stderr, out)
	g.must(err)
	return string(out)
}

func (g *guide) asAdmin(statements ...string) {
	g.Helper()
	db := g.root(g.healthy().Primary)
	for _, s := range statements {
		_, err := db.ExecContext(g.Context(), s)
		g.must(err)
	}
}

// order adds n rows to shop.orders, and waits until every server has them.
func (g *guide) order(n int64) {
	g.Helper()
	g.asAdmin(fmt.Sprintf("INSERT INTO shop.orders WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) SELECT %d + i, '%s' FROM n", n, g.orders, customer))
	g.orders += n
	g.allOrders()
}

const countOrders = "SELECT COUNT(*) FROM shop.orders WHERE customer = '" + customer + "'"

// allOrders waits until every server has all the rows of shop.orders.
func (g *guide) allOrders() {
	g.Helper()
	for _, s := range g.Servers {
		db := g.root(s.Name)
		g.eventually(time.Minute, fmt.Sprintf("%d orders on %s", g.orders, s.Name), func() (bool, string) {
			var n int64
			err := db.QueryRowContext(g.Context(), countOrders).Scan(&n)
			return n == g.orders, fmt.Sprint(n, err)
		})
	}
}

// writeConfig writes a node's original configuration and more settings to a file.
func (g *guide) writeConfig(file string, original []byte, more string) {
	g.Helper()
	g.must(os.WriteFile(file, []byte(string(original)+"\n"+more), 0o600))
}

// schedule sets up the cluster's backups, waits for a full backup and three increments, and returns the full backup.
func (g *guide) schedule() backup.Stored {
	original, err := os.ReadFile(filepath.Join(g.NodeDir("n3"), "ha.toml"))
	g.must(err)
	g.writeConfig(filepath.Join(g.desk, "ha.toml"), original, fmt.Sprintf("[backup]\nidentity_file = %q\n", filepath.Join(g.desk, "backup.key")))
	keygen, rest, _ := strings.Cut(g.block("backup.md", "ha backup keygen", "@every 6h", "@every 12s", "my-bucket/mysql", g.bucket.Place,
		"https://s3.eu-central-1.amazonaws.com", g.bucket.Endpoint, "=eu-central-1", "="+g.bucket.Region, "s3-credentials", g.bucket.CredentialsFile), "\n")
	g.typed(strings.Replace(rest, "age1ql3z...", strings.TrimSpace(g.typed(keygen)), 1))
	var all []backup.Stored
	cluster := g.healthy().Cluster
	for increments := 0; increments < 3; {
		had := len(all)
		g.eventually(3*time.Minute, "another backup", func() (bool, string) {
			time.Sleep(200 * time.Millisecond) // spares the S3 server
			listed, err := g.store.Backups(g.Context())
			all = backup.Own(listed, cluster)
			return len(all) > had, fmt.Sprint(err)
		})
		if increments = len(slices.DeleteFunc(slices.Clone(all), func(b backup.Stored) bool { return b.Base() == "" })); len(all)-increments > 3 {
			g.Fatalf("too many full backups: %+v", backup.Entries(all))
		}
		g.order(100)
	}
	g.typed(`ha backup config schedule="@every 6h"`)
	if out := g.typed("ha backup list"); !strings.Contains(out, "incremental, encrypted") || !strings.Contains(out, "any moment from") {
		g.Error("the list lacks the increments or the time range")
	}
	return all[0]
}

// undo makes a mistake and undoes it with the commands of the guide.
func (g *guide) undo(mistake string) {
	commands := strings.Split(strings.TrimSpace(g.block("undo.md", "ha connect", "-u admin -p", "--no-defaults -u admin -pfor-this-test")), "\n")
	if len(commands) > 3 {
		g.Fatalf("undoing a mistake takes %d commands", len(commands))
	}
	g.asAdmin(mistake)
	began, written := time.Now(), g.load.Count()
	found := regexp.MustCompile(`--until (\S+[:-]\d+)`).FindStringSubmatch(g.typed(commands[0]))
	if found == nil {
		g.Fatal("the search suggests no GTID")
	}
	g.eventually(time.Minute, "the mistake in the archive", func() (bool, string) { // the search also reads the live logs, but a restore does not
		p := g.status().RecoveryPoint
		return p != nil && p.Time != nil && p.Time.After(began), fmt.Sprint(p)
	})
	for _, command := range commands[1:] {
		g.typed(strings.Replace(command, "GTID", found[1], 1))
	}
	g.allOrders()
	g.must(os.Remove(filepath.Join(g.desk, "undo.sql")))
	if written = g.load.Count() - written; written == 0 {
		g.Error("clients wrote nothing meanwhile")
	}
	g.Logf("%s was undone in %v; clients wrote %d rows meanwhile", mistake, time.Since(began).Round(time.Second), written)
}

// openWithoutHa downloads the full backup, unpacks it with standard tools, and starts mysqld on it.
func (g *guide) openWithoutHa(full backup.Stored) {
	from, download := objects.Sub(g.store.Objects(), full.Name), g.TempDir()
	all, err := from.List(g.Context(), "")
	g.must(err)
	for _, o := range all {
		data, err := objects.Read(g.Context(), from, o.Name)
		g.must(err)
		g.must(os.WriteFile(filepath.Join(download, o.Name), data, 0o600))
	}
	rescue := filepath.Join(g.Stage.Dir, "rescue")
	g.typed(g.block("restore.md", "tar -x", "/backup/NAME", download, "/srv/rescue", rescue))
	if table, err := os.ReadFile(filepath.Join(rescue, "shop", "orders.ibd")); !bytes.Contains(table, []byte(customer)) {
		g.Errorf("the decrypted table lacks the customer's name: %v", err)
	}
	me, err := user.Current()
	g.must(err)
	start := "mysqld --no-defaults"
	if mysqltest.OnMariaDB(g) {
		start = "mariadbd --no-defaults"
	}
	server := g.background("bash", "-e", "-c", g.block("restore.md", start, "/backup/NAME", download, "/srv/rescue", rescue,
		"mysql:", me.Username+":", "--user=mysql", "--user="+me.Username, start, "exec "+os.Getenv("HA_MYSQLD")+" --no-defaults"))
	defer server.kill()
	if n := g.numberAt(server, filepath.Join(rescue, "mysqld.sock"), countOrders); n != 100 {
		g.Errorf("the full backup has %d orders, not 100", n)
	}
}

// loseAllHosts destroys every node during writes, and restores the cluster from the bucket and the key.
func (g *guide) loseAllHosts() {
	undone := time.Now()
	g.eventually(time.Minute, "the restored table in the bucket", func() (bool, string) { // the last seconds will be lost
		p := g.status().RecoveryPoint
		return p != nil && p.Time != nil && p.Time.After(undone), fmt.Sprint(p)
	})
	g.grow(1000)
	g.typed("ha status || true")
	stated := g.status().RecoveryPoint
	if stated == nil || stated.Time == nil || !stated.OffHost {
		g.Fatalf("the recovery point is %+v", stated)
	}
	g.killAll()
	acks := g.load.Stop()
	for _, n := range g.Nodes {
		g.forget(n.Name)
	}

	original, err := os.ReadFile(filepath.Join(g.NodeDir("n1"), "ha.toml"))
	g.must(err)
	g.writeConfig(filepath.Join(g.desk, "ha.toml"), original, "[backup]\n"+bucketSettings(g.bucket))
	g.typed(g.block("restore.md", "ha restore --replace"))
	for _, n := range g.Nodes {
		g.start(n.Name)
	}
	restored := g.loadRows(g.healthy().Primary)
	g.allOrders()

	var short time.Duration
	if i := slices.IndexFunc(acks, func(a load.Ack) bool { return !restored[a.Row] }); i >= 0 {
		short = acks[len(acks)-1].At.Sub(acks[i].At)
		if acks[i].At.Before(*stated.Time) {
			g.Errorf("a row of %v is lost, although the recovery point was %v", acks[i].At, stated.Time)
		}
	}
	g.Logf("the cluster came back %v short, with %d of %d rows", short.Round(time.Millisecond), len(restored), len(acks))
	if short > 15*time.Second {
		g.Error("more than 15 s of writes were lost")
	}
}

func (g *guide) loadRows(node string) map[load.Row]bool {
	g.Helper()
	rows, err := g.root(node).QueryContext(g.Context(), "SELECT writer, seq FROM app.load_rows")
	g.must(err)
	defer rows.Close()
	all := map[load.Row]bool{}
	for rows.Next() {
		var r load.Row
		g.must(rows.Scan(&r.Writer, &r.Seq))
		all[r] = true
	}
	g.must(rows.Err())
	return all
}

// unreadable checks that no object contains the customer's name, either as it is or in a zstd frame at any offset.
func (g *guide) unreadable(store objects.Store) {
	all, err := store.List(g.Context(), "")
	g.must(err)
	decoder, err := zstd.NewReader(nil)
	g.must(err)
	defer decoder.Close()
	magic, encrypted := []byte{0x28, 0xb5, 0x2f, 0xfd}, 0
	for _, o := range all {
		data, err := objects.Read(g.Context(), store, o.Name)
		if errors.Is(err, os.ErrNotExist) { // the new cluster's agent is at work
			continue
		}
		g.must(err)
		if bytes.Contains(data, []byte("age-encryption.org/v1")) {
			encrypted++
		}
		readable := bytes.Contains(data, []byte(customer))
		for at := bytes.Index(data, magic); at >= 0; at = bytes.Index(data, magic) {
			g.must(decoder.Reset(bytes.NewReader(data[at:])))
			plain, _ := io.ReadAll(decoder) // the magic number may have occurred by chance
			readable, data = readable || bytes.Contains(plain, []byte(customer)), data[at+1:]
		}
		if readable {
			g.Errorf("the customer's name can be read in %s of %s", o.Name, store)
		}
	}
	if encrypted == 0 {
		g.Errorf("%s has no encrypted objects", store)
	}
	g.Logf("searched %d objects in %s, of which %d are encrypted", len(all), store, encrypted)
}
