package packages_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ha/api"
	"ha/backup/s3/s3test"
	"ha/lab/hosts"
	"ha/lab/hosts/hoststest"
	"ha/lab/manual"
)

const (
	commandBudget = 50
	installPage   = "start/install.md"
	sumOfOrders   = "SELECT SUM(total) FROM shop.orders"
)

// week is an operator who types only what the manual shows. Each command and each written file counts, on each host.
// The test's checks and waits, the application, and the provisioning of a host with its address and server do not.
type week struct {
	*site
	db       []*host
	app      *host
	services *hosts.Endpoint // the bucket and the webhook
	count    int
	edited   map[string]*host
	// provision is what each host has before the operator begins, and variables what the first server's application sees.
	provision []string
	variables string
	notified  atomic.Int64

	secret, key, credentials, token string
	store                           []string // replaces the manual's bucket
}

func TestFirstWeek(t *testing.T) {
	w := &week{site: newSite(t), edited: map[string]*host{}}
	w.services = hoststest.Connect(t, w.network, "services", "10.0.0.200")
	var table strings.Builder
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"one server to three", w.install}, {"import a dump", w.importDump}, {"router", w.router},
		{"page, metrics, notifications", w.monitor}, {"backups to S3", w.backups}, {"undo an UPDATE and a DROP", w.undo},
		{"change an option everywhere", w.changeOption}, {"replace a lost host", w.replaceHost}, {"change an IP address", w.changeAddress},
		{"restore after losing everything", w.restore}, {"uninstall", w.uninstall},
	} {
		before := w.count
		step.do()
		fmt.Fprintf(&table, "%3d  %s\n", w.count-before, step.name)
	}
	t.Logf("commands:\n%s%3d  in all", table.String(), w.count)
	if w.count > commandBudget {
		t.Errorf("the week took more than %d commands", commandBudget)
	}
}

// typed runs a command of a page with the given input, after replacing pairs of example values.
func (w *week) typed(h *host, page, command, input string, pairs ...string) string {
	w.Helper()
	text, err := manual.Read("docs/"+page, "")
	must(w.T, err)
	if !strings.Contains(strings.Join(strings.Fields(strings.ReplaceAll(string(text), "\\\n", "")), " "), command) {
		w.Errorf("%s does not have the command %q", page, command)
	}
	w.count++
	command = strings.NewReplacer(append(pairs, "-u admin -p", "-u admin -ppassword", "-u app -p", "-u app -ppassword")...).Replace(command)
	if input != "" {
		command += " <<'END'\n" + input + "\nEND"
	}
	return h.Exec("cd; " + command)
}

// edit changes a file, which must not have been edited on another host.
func (w *week) edit(h *host, path, text string) {
	if other := w.edited[path]; other != nil && other != h {
		w.Errorf("%s is edited on %s and on %s", path, other.Name, h.Name)
	}
	w.edited[path] = h
	w.bring(h, path, text)
}

// bring copies a file that the operator has kept.
func (w *week) bring(h *host, path, text string) {
	w.count++
	h.Write(path, text+"\n")
}

func (w *week) newHost(name string, number int, changes ...string) *host {
	h := w.add(name, number, slices.Concat(w.provision, changes)...)
	w.typed(h, installPage, "apt install ./ha_*.deb", "")
	return h
}

func (w *week) join(numbers ...int) {
	for _, n := range numbers {
		h := w.newHost(fmt.Sprint("db", n), n)
		w.typed(h, installPage, "ha setup --join 10.0.0.1", w.secret, "10.0.0.1", w.db[0].Addr)
		w.db = append(w.db, h)
	}
}

func (w *week) status() (st api.Status) {
	out, exit := w.db[0].Try("ha status -o json") // the exit code is the health
	if err := json.Unmarshal([]byte(out), &st); err != nil {
		w.Fatalf("%v; ha status has ended with %v, and printed:\n%s", err, exit, out)
	}
	return st
}

// everywhere waits until a query has a result on all servers.
func (w *week) everywhere(want, query string) {
	w.Helper()
	for _, h := range w.db {
		h.shows(want, "mysql -Ne '"+query+"'")
	}
}

func throughRouter(sql string) string {
	return "MYSQL_PWD=password mysql -h 127.0.0.1 -P 6446 -u app -Ne '" + sql + "'"
}

// install goes from one server with data to three, while the application writes.
func (w *week) install() {
	const page, adoptionBudget = "start/one-server.md", 6
	w.provision = []string{rootLogin}
	first := w.newHost("db1", 1)
	first.liveIn()
	w.variables = first.Exec("mysql -Ne '" + applicationVariables + "'")
	first.Exec(startApplication)
	out := w.typed(first, page, "ha setup", "yes", "ha setup", "script -qec 'ha setup' /dev/null") // at a terminal
	w.db, w.secret = []*host{first}, strings.TrimSpace(regexp.MustCompile(`(?m)^ +[\w-]{40,}\r?$`).FindString(out))
	w.join(2, 3)
	first.healthy()
	if w.count > adoptionBudget {
		w.Errorf("three nodes took %d commands", w.count)
	}
	first.Exec("systemctl stop application")
	if pauses := first.Exec("uniq /run/application | grep -c failed"); pauses != "1" {
		w.Errorf("the application's writes paused %s times", pauses)
	}
	w.everywhere("1", "SELECT COUNT(*) >= "+first.Exec("grep -c written /run/application")+" FROM Crm.Visits")
	first.Exec(asApplication + "'CREATE TRIGGER later BEFORE INSERT ON Visits FOR EACH ROW SET NEW.at = NOW()'")
	w.everywhere(w.variables, applicationVariables)
	w.typed(first, installPage, "ha status", "")
}

func (w *week) importDump() {
	accounts, err := manual.Read("docs/"+installPage, "Log in and create accounts")
	must(w.T, err)
	w.typed(w.db[0], installPage, "ha connect", strings.ReplaceAll(accounts.Code("sql")[0], "...", "password"))
	loader := w.db[1]
	if loader.hasMariaDB() { // the guide says to load the dump on the primary's host
		loader = w.db[0]
	}
	w.bring(loader, "/root/shop.sql", "USE shop; CREATE TABLE orders (id INT PRIMARY KEY, total INT); INSERT INTO orders VALUES (1, 10), (2, 20);")
	w.typed(loader, "guides/import.md", "ha connect -- -u admin -p < shop.sql", "")
	w.everywhere("30", sumOfOrders)
	time.Sleep(6 * time.Second) // the primary's agent looks for privileged writers every 5 s
	for _, h := range w.db {
		h.passesDoctor()
	}
}

func (w *week) router() {
	const page, setup = "guides/router.md", "ha setup --join 10.0.0.1 --router"
	w.app = w.newHost("app", 100, noServer, "rm root/.my.cnf")
	w.app.says("never gets the cluster's secret", "! "+setup+" <<<"+w.secret)
	w.typed(w.app, page, setup, w.typed(w.db[0], page, "ha router credential", ""))
	w.app.says("nothing to change", setup)
	w.app.shows("30", throughRouter(sumOfOrders))
}

func (w *week) monitor() {
	const page = "guides/monitoring.md"
	webhook := w.listen(w.services)
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { w.notified.Add(1) })}
	go func() { _ = server.Serve(webhook) }()
	w.typed(w.db[0], page, "ha config set http.listen=:8802", "", ":8802", ":8802 notify.webhook=http://"+webhook.Addr().String())
	w.token = w.typed(w.db[0], page, "ha config show http.token", "")
	w.app.Write("/root/ca.pem", w.typed(w.db[0], page, "ha config show http.ca", ""))
	w.checkMonitoring()
}

func (w *week) checkMonitoring() {
	for _, h := range w.db {
		for _, path := range []string{"/", "/metrics"} {
			w.app.shows("200", "curl -sS -o /dev/null -w '%{http_code}' --cacert /root/ca.pem -u x:"+w.token+" https://"+h.Addr+":8802"+path)
		}
	}
}

const exampleStore = "s3=my-bucket/mysql endpoint=https://s3.eu-central-1.amazonaws.com region=eu-central-1 credentials_file=s3-credentials"

func (w *week) backups() {
	const page = "guides/backup.md"
	h, bucket, port := w.db[0], s3test.Start(w.T, fmt.Sprint("127.0.61.", 1+os.Getpid()%250)), w.listen(w.services)
	go forward(port, strings.TrimPrefix(bucket.Endpoint, "http://"))
	credentials, err := os.ReadFile(bucket.CredentialsFile)
	must(w.T, err)
	w.credentials = string(credentials)
	w.store = []string{"my-bucket/mysql", bucket.Place, "https://s3.eu-central-1.amazonaws.com", "http://" + port.Addr().String(), "eu-central-1", bucket.Region}
	w.edit(h, "/root/s3-credentials", w.credentials)
	public := regexp.MustCompile(`age1\w+`).FindString(w.typed(h, page, "ha backup keygen backup.key", ""))
	w.key = h.Exec("cat /root/backup.key")
	w.count++ // the operator keeps a copy
	w.typed(h, page, "ha backup config "+exampleStore+` recipients=age1ql3z... schedule="@every 6h" full_every=7d keep=14d`, "", append(w.store, "age1ql3z...", public)...)
	w.awaitArchive()
}

// awaitArchive waits until the bucket has everything that is committed now.
func (w *week) awaitArchive() {
	now := time.Now()
	w.db[0].until("the bucket is up to date", stepTimeout, func() bool {
		p := w.status().RecoveryPoint
		return p != nil && p.Time != nil && p.Time.After(now)
	})
}

func (w *week) undo() {
	const page, identity = "guides/undo.md", " --identity backup.key"
	for i, mistake := range []string{"UPDATE shop.orders SET total = 0", "DROP TABLE shop.orders"} {
		h, file := w.db[0], fmt.Sprintf("undo%d.sql", i)
		w.app.Exec(throughRouter(mistake))
		found := w.typed(h, page, "ha binlog search --table shop.orders --since 1h", "", "1h", "1h"+identity)
		gtid := regexp.MustCompile(`ha undo .*?([0-9a-f-]{36}:\d+|\d+-\d+-\d+)`).FindStringSubmatch(found)
		if gtid == nil {
			w.Fatal("the search suggests no GTID")
		}
		w.typed(h, page, "ha undo GTID --sql undo.sql", "", "GTID", gtid[1]+identity, "undo.sql", file)
		w.typed(h, page, "ha connect -- -u admin -p < undo.sql", "", "undo.sql", file)
		w.app.shows("30", throughRouter(sumOfOrders))
	}
}

func (w *week) changeOption() {
	w.typed(w.db[1], "reference/configuration.md", "ha config set mysql.options.max_connections=500", "")
	w.everywhere("500", "SELECT @@max_connections")
}

// checkCluster checks that every host has the data and the settings.
func (w *week) checkCluster() {
	w.Helper()
	w.db[0].healthy()
	w.everywhere("30", sumOfOrders)
	w.everywhere("500", "SELECT @@max_connections")
	w.everywhere(w.variables, applicationVariables)
	w.everywhere("1", "SELECT COUNT(*) > 0 FROM Crm.Visits")
	w.checkMonitoring()
	w.app.shows("30", throughRouter(sumOfOrders))
}

// replaceHost loses the host through which all others and the router have joined.
func (w *week) replaceHost() {
	before := w.notified.Load()
	w.db[0].Stop()
	w.db = w.db[1:]
	w.app.until("the webhook reports the loss", stepTimeout, func() bool { return w.notified.Load() > before })
	w.join(4)
	w.typed(w.db[0], "guides/operations.md", "ha remove n3 --gone", "", "n3", "db1")
	if nodes := w.status().Nodes; len(nodes) != 3 || slices.ContainsFunc(nodes, func(n api.NodeStatus) bool { return n.Raft == "nonvoter" }) {
		w.Errorf("ha remove has returned before the vote has moved: %+v", nodes)
	}
	w.checkCluster()
}

func (w *week) changeAddress() {
	const page, address = "guides/operations.md", "10.0.0.22"
	h := w.db[0]
	w.typed(h, page, "ha mysqld stop n2", "", "n2", h.Name)
	h.Exec("ip address del " + h.Addr + "/24 dev eth0 && ip address add " + address + "/24 dev eth0")
	h.Addr = address
	w.typed(h, page, "ha setup --listen "+address, "")
	w.typed(h, page, "ha mysqld start n2", "", "n2", h.Name)
	w.checkCluster()
}

func (w *week) restore() {
	const command = "ha setup --restore --replace --identity backup.key " + exampleStore
	w.awaitArchive()
	for _, h := range w.db {
		h.Stop()
	}
	h := w.newHost("db1", 1)
	w.db = []*host{h}
	w.bring(h, "/root/backup.key", w.key)
	w.bring(h, "/root/s3-credentials", w.credentials)
	w.typed(h, "guides/restore.md", command, w.secret, w.store...)
	h.says("nothing to change", "cd; "+strings.NewReplacer(w.store...).Replace(command))
	w.join(2, 3)
	w.checkCluster()
	w.awaitArchive()
}

func (w *week) uninstall() {
	const page = "guides/uninstall.md"
	name := w.status().Primary
	i := slices.IndexFunc(w.db, func(h *host) bool { return h.Name == name })
	primary, replicas := w.db[i], slices.Concat(w.db[:i], w.db[i+1:])
	w.typed(w.app, page, "systemctl disable --now ha-router", "")
	for _, h := range append(replicas, primary) {
		w.typed(h, page, "ha uninstall", "", "uninstall", "uninstall --yes")
	}
	for _, h := range append(replicas, primary, w.app) {
		w.typed(h, page, "apt purge ha", "y")
	}
	primary.Exec("mysql -e 'INSERT INTO shop.orders VALUES (3, 12)'")
	w.everywhere("42", sumOfOrders)
	w.everywhere(w.variables, applicationVariables)
	w.everywhere("500", "SELECT @@max_connections")
	for _, h := range replicas {
		h.shows("1", "mysql -Ne 'SELECT @@read_only + 0'")
	}
}
