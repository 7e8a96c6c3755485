// This file creates, restores and loses clusters. Package sandbox runs their processes, but its own hosts cannot begin
// with a restore, so the configurations are written here.

package restores

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/api"
	"ha/backup"
	"ha/commands/sandbox"
	"ha/internal/polltest"
	"ha/lab/load"
	"ha/lab/mycnf"
	"ha/mysqlctl/mysqltest"
	"ha/xtra"
)

//ha:package mysql=release suite=disasters -all
//ha:package mariadb=release -all

// place is a block of addresses. A replacement gets the addresses of the cluster that it replaces.
type place int

const (
	mainPlace place = iota
	otherPlace
	sparePlace
	placeSize = 50
)

func (s *site) ip(p place, n int) string {
	return fmt.Sprintf("%s.%d", s.network, int(p)*placeSize+n%placeSize+1)
}

func (s *site) node(p place, n int) sandbox.Node {
	ip := s.ip(p, n)
	return sandbox.Node{Name: fmt.Sprint("n", n+1), Agent: fmt.Sprint(ip, ":", sandbox.DefaultPort), MySQL: fmt.Sprint(ip, ":", sandbox.DefaultMySQLPort)}
}

type cluster struct {
	*site
	box   *sandbox.Sandbox // its Nodes are the hosts that are not lost
	place place
	hosts int // including the lost ones
	rows  model
}

// newCluster returns a cluster without hosts.
func (s *site) newCluster(p place) *cluster {
	c := &cluster{site: s, place: p, box: &sandbox.Sandbox{Dir: s.newDir(), Binary: s.binary, Mysqld: mysqltest.Mysqld(s)}}
	s.writeFile(c.secretFile(), s.secret)
	s.Cleanup(func() {
		for _, n := range c.box.Nodes {
			if log, err := os.ReadFile(c.box.AgentLog(n.Name)); err == nil && s.Failed() {
				s.Logf("the agent at %s:\n%s", n.Agent, log[max(0, len(log)-6000):])
			}
			if _, err := c.box.Kill(n.Name, sandbox.KillHost); err != nil { // quicker than a shutdown
				s.Error(err)
			}
		}
		s.must(c.box.Down(context.Background(), false, nil))
	})
	return c
}

func (c *cluster) secretFile() string { return filepath.Join(c.box.Dir, "secret") }

func (c *cluster) host(name string) host { return host{c.site, name, c.box.NodeDir(name)} }

// first returns the oldest host.
func (c *cluster) first() host { return c.host(c.box.Nodes[0].Name) }

const hostConfig = `name = %[1]q
listen = %[2]q
data_dir = "%[3]s/agent"
runtime_dir = %[3]q
[mysql]
data_dir = "%[3]s/data"
socket = "%[3]s/mysqld.sock"
pid_file = "%[3]s/mysqld.pid"
log_file = "%[3]s/mysqld.log"
host = %[4]q
mysqld = %[5]q
defaults_file = %[6]q
options = ["--innodb-buffer-pool-size=64M", "--loose-innodb-redo-log-capacity=48M", "--loose-mysqlx=OFF"]
`

// newHost configures an empty host, which is to join the others if there are any. sections are added to its ha.toml.
func (c *cluster) newHost(sections string) host {
	n := c.node(c.place, c.hosts)
	h := c.host(n.Name)
	options := filepath.Join(h.home, "my.cnf")
	c.writeFile(options, mycnf.Text)
	text := c.clientConfig() + fmt.Sprintf(hostConfig, n.Name, n.Agent, h.home, c.ip(c.place, c.hosts), c.box.Mysqld, options)
	if os.Geteuid() == 0 {
		text += "user = \"root\"\n"
	}
	c.writeFile(h.config(), text+sections)
	c.hosts, c.box.Nodes = c.hosts+1, append(c.box.Nodes, n)
	c.writeFile(c.box.ClientConfig(), c.clientConfig())
	return h
}

func (c *cluster) clientConfig() string {
	var agents []string
	for _, n := range c.box.Nodes {
		agents = append(agents, strconv.Quote(n.Agent))
	}
	return fmt.Sprintf("secret_file = %q\njoin = [%s]\n", c.secretFile(), strings.Join(agents, ", "))
}

// bootstrap starts a new cluster of one host with the given binary.
func (s *site) bootstrap(p place, binary string) *cluster {
	s.Helper()
	c := s.newCluster(p)
	c.box.Binary = binary
	h := c.newHost("")
	s.must(sandbox.InitData(s.ctx(), c.box.Mysqld, filepath.Join(h.home, "data")))
	c.start(h.name)
	c.healthy()
	c.exec("CREATE DATABASE app", "CREATE USER app IDENTIFIED BY 'app'", "GRANT ALL ON app.* TO app", "CREATE TABLE app.ticks (id SERIAL PRIMARY KEY)")
	s.must(load.CreateTable(s.ctx(), []load.Server{{DSN: rootDSN(c.socket()) + sandbox.AppSchema}}))
	c.write()
	return c
}

// restore starts a cluster on an empty host after one `ha restore`, which must give the rows of the moment at.
func (s *site) restore(p place, want model, at time.Time, flags ...string) *cluster {
	s.Helper()
	s.step("ha restore %v", flags)
	c := s.newCluster(p)
	h := c.newHost(s.recoverySettings())
	out := h.ha(append([]string{"restore"}, flags...)...)
	c.start(h.name)
	c.healthy()
	rows := s.rowsAt(c.socket())
	if err := want.compare(rows, at); err != nil {
		s.Fatalf("%v\n%s", err, out)
	}
	c.rows = slices.DeleteFunc(slices.Clone(want), func(a load.Ack) bool { return !rows[a.Row] })
	return c
}

// join adds an empty host that knows nothing about backups.
func (c *cluster) join() host {
	c.Helper()
	h := c.newHost("")
	c.step("%s joins", h.name)
	c.start(h.name)
	c.healthy()
	return h
}

func (c *cluster) start(name string) {
	c.Helper()
	_, err := c.box.Start(c.ctx(), name)
	c.must(err)
}

func (c *cluster) kill(name, what string) {
	c.Helper()
	_, err := c.box.Kill(name, what)
	c.must(err)
}

// restartAgent sends SIGKILL to the first host's agent, and starts it again.
func (c *cluster) restartAgent() {
	c.Helper()
	c.kill(c.first().name, sandbox.KillAgent)
	c.start(c.first().name)
	c.healthy()
}

// lose kills a host and deletes its files.
func (c *cluster) lose(name string) {
	c.Helper()
	c.step("%s is lost", name)
	c.kill(name, sandbox.KillHost)
	polltest.Succeeds(c, stepTimeout, "the files are deleted", func() error { return os.RemoveAll(c.box.NodeDir(name)) }) // a copy tool may still write
	c.box.Nodes = slices.DeleteFunc(c.box.Nodes, func(n sandbox.Node) bool { return n.Name == name })
}

func (c *cluster) loseAll() {
	c.Helper()
	for _, n := range c.box.Nodes { // no agent may react
		c.kill(n.Name, sandbox.KillAgent)
	}
	for len(c.box.Nodes) > 0 {
		c.lose(c.first().name)
	}
}

func (c *cluster) healthy() api.Status {
	c.Helper()
	st, err := c.box.AwaitHealthy(c.ctx(), nil)
	c.must(err)
	return st
}

func (c *cluster) awaitStatus(what string, is func(api.Status) bool) (st api.Status) {
	c.Helper()
	c.await(what, func() (bool, string) {
		var err error
		st, err = c.box.Status(c.ctx())
		return err == nil && is(st), fmt.Sprint(st.Health, st.Issues, err)
	})
	return st
}

// socket returns the socket of the primary.
func (c *cluster) socket() string {
	c.Helper()
	st := c.awaitStatus("a primary", func(st api.Status) bool {
		_, err := c.box.Node(st.Primary)
		return err == nil && st.Health != api.HealthNoPrimary
	})
	return filepath.Join(c.box.NodeDir(st.Primary), "mysqld.sock")
}

func (c *cluster) exec(statements ...string) {
	c.Helper()
	c.must(c.execAt(rootDSN(c.socket()), statements...))
}

func (s *site) execAt(dsn string, statements ...string) error {
	db, err := sql.Open(mysqltest.Driver, dsn)
	if err != nil {
		return err
	}
	defer db.Close()
	for _, statement := range statements {
		if _, err := db.ExecContext(s.ctx(), statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

// write commits a row that no other cluster has.
func (c *cluster) write() {
	c.Helper()
	c.writeTo(rootDSN(c.socket()))
}

func (c *cluster) writeTo(dsn string) {
	c.Helper()
	sent := time.Now()
	row := load.Row{Seq: sent.UnixMicro()}
	c.await("a row is written", func() (bool, string) {
		err := c.execAt(dsn, fmt.Sprintf("REPLACE INTO app.load_rows VALUES (%d, %d)", row.Writer, row.Seq))
		return err == nil, fmt.Sprint(err)
	})
	c.rows = append(c.rows, load.Ack{Row: row, Sent: sent, At: time.Now()})
}

// startBackups defines the cluster's backups, and waits for the first one.
func (c *cluster) startBackups(settings ...string) {
	c.Helper()
	b := c.bucket
	c.first().ha(append([]string{"backup", "config", "s3=" + b.Place, "endpoint=" + b.Endpoint, "region=" + b.Region,
		"credentials_file=" + b.CredentialsFile, "recipients=" + c.recipient, "interval=1s"}, settings...)...)
	c.awaitBackup(c.first(), time.Time{})
}

// awaitBackup waits until a host lists a backup of this cluster that began after since.
func (c *cluster) awaitBackup(on host, since time.Time) {
	c.Helper()
	id := c.healthy().Cluster
	c.await("a backup", func() (bool, string) {
		backups := on.list().Backups
		return slices.ContainsFunc(backups, func(b backup.Entry) bool {
			return b.Cluster == id && b.State == string(xtra.BackupWhole) && b.Began.After(since)
		}), fmt.Sprint(backups)
	})
}

// moment writes a row, and returns a time after it once that time is listed as restorable.
func (c *cluster) moment() time.Time {
	c.Helper()
	c.write()
	at := nextSecond()
	c.awaitListed(c.first(), at)
	return at
}

// awaitListed waits until a host lists a time as restorable. It writes to another table, because an idle archive advances slowly.
func (c *cluster) awaitListed(on host, at time.Time) {
	c.Helper()
	c.await(stamp(at)+" is restorable", func() (bool, string) {
		err := c.execAt(rootDSN(c.socket()), "INSERT INTO app.ticks VALUES ()")
		l := on.list()
		return covers(l.chosen().Ranges, at, at), fmt.Sprintf("%+v, %v", l, err)
	})
}

// startRouter starts a router on a host of its own.
func (s *site) startRouter(agents ...sandbox.Node) *cluster {
	s.Helper()
	r, ip := s.newCluster(sparePlace), s.ip(sparePlace, 0)
	r.box.Nodes, r.box.Router = slices.Clone(agents), &sandbox.Router{Write: ip + ":6446", Read: ip + ":6447"}
	r.start(sandbox.RouterName)
	return r
}

// isServedBy checks that a router is connected to this cluster, and sends writes to it.
func (c *cluster) isServedBy(router *cluster) {
	c.Helper()
	c.writeTo(router.box.Router.DSN())
	c.must(c.rows.compare(c.rowsAt(c.socket()), nextSecond()))
	c.awaitStatus("the router is listed", func(st api.Status) bool { return len(st.Routers) == 1 && st.Routers[0].Primary == st.Primary })
}

// reportsBackups waits until the status is ok and has a recovery point.
func (c *cluster) reportsBackups() {
	c.Helper()
	c.awaitStatus("a recovery point", func(st api.Status) bool {
		return st.Health == api.HealthOK && st.RecoveryPoint != nil && st.RecoveryPoint.Time != nil
	})
}
