package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/agent/notify"
	"ha/api"
	"ha/backup/s3/s3test"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

// managed is a cluster with a router, whose backups, webhook and HTTP endpoints are set for all hosts.
type managed struct {
	controlCluster
	front    *testRouter
	notified *sync.Map // the nodes that messages have named
}

func newManaged(t *testing.T, base string, nodes int) managed {
	t.Helper()
	bucket, notified := s3test.Start(t, strings.TrimSuffix(base, "0")+"250"), new(sync.Map)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m notify.Message
		if json.NewDecoder(r.Body).Decode(&m) == nil {
			notified.Store(m.Node, true)
		}
	}))
	t.Cleanup(hook.Close)
	e := newControlCluster(t, "", sandbox.Options{Base: base, Nodes: nodes})
	e.healthy()
	e.do("config", "set", "http.listen=:8802", "notify.after=1s", "notify.webhook="+hook.URL)
	e.do("backup", "config", "s3="+bucket.Place, "endpoint="+bucket.Endpoint, "region="+bucket.Region,
		"credentials_file="+bucket.CredentialsFile, "interval=1s", "verify=never")
	m := managed{e, e.router(1), notified}
	m.worker()
	return m
}

// pair runs a subtest, after which the cluster must be ok and go on archiving.
func (m managed) pair(name string, test func(managed)) {
	m.controlCluster.pair(name, func(e controlCluster) {
		outer := m.front.e
		defer func() { m.front.e = outer }()
		m.controlCluster, m.front.e = e, e.e2e
		test(m)
		m.worker()
		m.await("the cluster is ok", func(st api.Status) bool { return st.Health == api.HealthOK })
	})
}

// worker returns the node that takes the backups, once the present can be restored.
func (m managed) worker() (node string) {
	m.Helper()
	now := time.Now()
	m.await("the recovery point reaches the present", func(st api.Status) bool {
		if p := st.RecoveryPoint; p != nil && p.Time != nil && p.Time.After(now) {
			node = p.Node
		}
		return node != ""
	})
	return node
}

// restoresPresent checks the rows of a restore on the worker's host.
func (m managed) restoresPresent() {
	m.Helper()
	archiving{e2e: m.e2e, archiver: m.worker()}.restoresPresent()
}

func (m managed) setOptions(options ...string) {
	m.Helper()
	args := []string{"config", "set"}
	for _, o := range options {
		args = append(args, "mysql.options."+o)
	}
	m.do(args...)
}

// loseHost kills a host, and waits until the webhook has a message about it.
func (m managed) loseHost(node string) {
	m.Helper()
	m.notified.Delete(node)
	m.kill(node, sandbox.KillHost)
	m.eventually(controlTimeout, "a notification about "+node, func() (bool, string) {
		_, sent := m.notified.Load(node)
		return sent, ""
	})
}

// rotateSecret also gives the router its new credential.
func (m managed) rotateSecret() {
	m.Helper()
	m.do("secret", "rotate")
	m.front.writeCredential()
	m.front.awaitHealth("ok")
}

// awaitDrainable waits until exactly the given nodes answer /drainable with 200.
func (m managed) awaitDrainable(want ...string) {
	m.Helper()
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	m.eventually(time.Minute, fmt.Sprint("the drainable nodes are ", want), func() (bool, string) {
		var got []string
		answered := false
		for _, n := range m.Nodes {
			host, _, _ := net.SplitHostPort(n.Agent)
			if resp, err := client.Get("http://" + host + ":8802/drainable"); err == nil {
				if answered = resp.Body.Close() == nil; resp.StatusCode == http.StatusOK {
					got = append(got, n.Name)
				}
			}
		}
		return answered && slices.Equal(got, want), fmt.Sprint(got)
	})
}

// routedCrash lets writers log in through the router, calls between, kills the primary, and checks the router's answers.
func (m managed) routedCrash(loss string, between func()) {
	m.Helper()
	m.asRoot(m.healthy().Primary, "DROP TABLE IF EXISTS ledger", "CREATE TABLE ledger (id SERIAL PRIMARY KEY, entry INT NOT NULL, amount INT NOT NULL)")
	book := new(ledger)
	writers := newLedgerWriters(m.e2e, book, m.front.write)
	between()
	m.crashUnder(writers, 3, stallReplicas, loss) // the idle writers commit at the third crash
	seen, err := book.audit(m.ledgerRows())
	m.Log(seen)
	m.must(err)
	if !mysqltest.OnMariaDB(m) && seen.lostOthers > 0 {
		m.Error("the outcome of some commits was not proven")
	}
}

// undo reverses a transaction as the guide says, on a node's host.
func (m managed) undo(node string, args ...string) {
	m.Helper()
	file := filepath.Join(m.TempDir(), "undo.sql")
	if exit, out := m.local(append([]string{"undo", "--sql", file, "--config", m.configOf(node)}, args...)...); exit != coded.ExitOK {
		m.Fatalf("ha undo: exit code %d\n%s", exit, out)
	}
	script, err := os.Open(file)
	m.must(err)
	defer script.Close()
	client := stage.Command(mysqltest.Ctx(m, controlTimeout), m.Binary, "connect", "--config", m.configOf(m.status().Primary), "--", "--no-defaults", "-uroot")
	client.Stdin = script
	_, err = stage.Output(client)
	m.must(err)
}

// mistake fills a new table, and returns the GTID of an UPDATE that spoils it.
func (m managed) mistake(table string) (gtid string) {
	m.Helper()
	primary := m.healthy().Primary
	m.asRoot(primary, "CREATE TABLE "+table+" (id INT PRIMARY KEY, price INT, at TIMESTAMP DEFAULT NOW() ON UPDATE NOW())",
		"INSERT INTO "+table+" (id, price) VALUES (1, 10), (2, 20), (3, 30)", "UPDATE "+table+" SET price = 0 WHERE id > 0")
	m.worker()
	_, out := m.local("binlog", "search", "--table", "app."+table, "--limit", "1", "--config", m.configOf(primary))
	_, suggested, found := strings.Cut(out, " --until ")
	if !found {
		m.Fatal(out)
	}
	return strings.Fields(suggested)[0]
}
