// Package install_test runs the commands of the installation pages, as a new user would,
// on three fresh hosts with Debian's package of MySQL or MariaDB.
package install_test

import (
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/fsutil"
	"ha/lab"
	"ha/lab/stage"
)

// The hosts are namespaces with a root directory each, made by debootstrap, and addresses of
// their own. There is no systemd: systemctl.sh takes its place.

// enough is how long a newcomer may need, from the first command to a healthy cluster.
const enough = 5 * time.Minute

var root = flag.String("root", "", "a root `directory` with mysql-server or mariadb-server, as scripts/deps.sh debian makes it")

func build(t *testing.T) string {
	if *root == "" {
		t.Skip("needs a root directory with mysql-server: make install-test")
	}
	ha := filepath.Join(t.TempDir(), "ha")
	if err := stage.Build(t.Context(), ha, "ha"); err != nil {
		t.Fatal(err)
	}
	return ha
}

// follow runs each command on the hosts that it is meant for, starting with the first host.
func (n *network) follow(all []order) {
	n.Helper()
	for _, o := range all {
		for i, h := range n.hosts {
			switch o.where {
			case onEvery:
			case withMySQL, withMariaDB:
				if n.mariaDB != (o.where == withMariaDB) {
					continue
				}
			case onFirst, once:
				if i > 0 {
					continue
				}
			case onOthers:
				if i == 0 {
					continue
				}
			default:
				n.Fatalf("%s: where is %q?", o.text, o.where)
			}
			h.typed(o.text, i)
		}
		if o.where == once {
			n.spread(regexp.MustCompile(`> *([^ )]+)`).FindStringSubmatch(o.text)[1])
		}
	}
}

// typed runs one command. An agent is started in the background.
func (h *host) typed(text string, i int) {
	h.Helper()
	if i > 1 { // the page shows the second host
		text = regexp.MustCompile(`--listen (\S+\.)2\b`).ReplaceAllString(text, fmt.Sprintf("--listen ${1}%d", i+1))
	}
	switch {
	case strings.HasPrefix(text, "ha agent "):
		h.run("setsid " + text + " </dev/null >/var/log/ha.log 2>&1 &")
	case strings.HasPrefix(text, "ha doctor"):
		h.healthy(text)
	case text == "ha status": // until it is ok: see well
	default:
		h.run("cd /root/ha && " + text)
	}
}

// healthy checks that ha doctor reports only what it fixes, the test machine's clock, and that
// the package's my.cnf binds mysqld to 127.0.0.1.
func (h *host) healthy(doctor string) {
	h.Helper()
	out, _ := h.try(doctor)
	h.Logf("%s# %s\n%s", h.name, doctor, out)
	for _, f := range regexp.MustCompile(`(?m)^HA-.*\n    .*`).FindAllString(out, -1) {
		if !strings.HasPrefix(f, "HA-CLOCK ") && !strings.HasPrefix(f, "HA-OPTION ") && !strings.Contains(f, "\n    fixed: ") {
			h.Errorf("%s: a fresh host has %s", h.name, f)
		}
	}
	if !h.mariaDB && !strings.Contains(out, "HA-APPARMOR ") {
		h.Errorf("%s: nothing is said of AppArmor", h.name)
	}
}

// spread copies a file of the first host to all others, as scp -p does.
func (n *network) spread(path string) {
	n.Helper()
	text, err := n.hosts[0].command("cat "+path, patience).Output()
	n.must(err)
	for _, h := range n.hosts[1:] {
		cmd := h.command("umask 077; cat >"+path, patience)
		cmd.Stdin = strings.NewReader(string(text))
		if out, err := cmd.CombinedOutput(); err != nil {
			n.Fatalf("%s: copy %s: %v: %s", h.name, path, err, out)
		}
	}
}

// start makes three hosts with what a newcomer has unpacked in /root/ha.
func start(t *testing.T, net, change string) *network {
	ha := build(t)
	n := newNetwork(t)
	n.mariaDB = fsutil.Exists(filepath.Join(*root, "usr/sbin/mariadbd"))
	units, err := filepath.Glob("../../deploy/systemd/*")
	n.must(err)
	for i := 1; i <= 3; i++ {
		h := n.host(*root, fmt.Sprintf("db%d", i), fmt.Sprintf("%s%d", net, i), change)
		h.run("mkdir -p /root/ha/deploy/systemd")
		h.copyIn(ha, "/root/ha/ha")
		for _, unit := range units {
			h.copyIn(unit, "/root/ha/deploy/systemd/"+filepath.Base(unit))
		}
	}
	t.Cleanup(func() {
		for _, h := range n.hosts {
			if t.Failed() {
				out, _ := h.try("ha status; tail -n 40 /var/log/ha.log /var/log/mysql/error.log /var/lib/*.log /var/lib/ha/*.log; ls -la /run/mysqld /var/lib /var/lib/ha")
				t.Logf("%s:\n%s", h.name, out)
			}
		}
	})
	var watched []lab.Namespace
	for _, h := range n.hosts {
		watched = append(watched, lab.Namespace{Node: h.name, PID: h.pid, Path: "/usr/local/bin:/usr/bin", AgentLog: filepath.Join(n.dir, h.name, "upper/var/log/ha.log")})
	}
	lab.Watch(t, watched)
	return n
}

var nodes = regexp.MustCompile(`(?m)^db[123] .* running `)

// well waits for a healthy cluster of three, then checks replication and how mysqld runs.
func (n *network) well(since string, began time.Time) {
	n.Helper()
	var out string
	for {
		var err error
		out, err = n.hosts[0].try("ha status")
		if err == nil && strings.HasPrefix(out, "ok ") && len(nodes.FindAllString(out, -1)) == 3 {
			break
		}
		if time.Since(began) > enough {
			n.Fatalf("no healthy cluster of three within %s:\n%s", enough, out)
		}
		time.Sleep(200 * time.Millisecond)
	}
	n.Logf("from %s to a healthy cluster of three: %s\n%s", since, time.Since(began).Round(100*time.Millisecond), out)

	primary := regexp.MustCompile(`primary db([123])`).FindStringSubmatch(out)
	if primary == nil {
		n.Fatal("no primary")
	}
	n.hosts[primary[1][0]-'1'].run(`mysql -e "CREATE DATABASE IF NOT EXISTS shop; CREATE TABLE IF NOT EXISTS shop.t (id INT PRIMARY KEY); REPLACE INTO shop.t VALUES (42)"`)
	for _, h := range n.hosts {
		for end := time.Now().Add(20 * time.Second); ; time.Sleep(100 * time.Millisecond) {
			row, err := h.try("mysql -Ne 'SELECT id FROM shop.t'")
			if err == nil && strings.TrimSpace(row) == "42" {
				break
			}
			if time.Now().After(end) {
				h.Errorf("%s has no row: %v: %s", h.name, err, row)
				break
			}
		}
		h.mysqld()
	}
	if name := n.hosts[primary[1][0]-'1'].run("ha connect -- -Ne 'SELECT @@hostname'"); strings.TrimSpace(name) != "db"+primary[1] {
		n.Errorf("ha connect reaches %s", name)
	}
}

// mysqld checks that mysqld runs as the user mysql, and that AppArmor allows the files it uses.
func (h *host) mysqld() {
	h.Helper()
	out := h.run(`for p in /proc/[0-9]*; do [ "$(cat $p/comm)" = mysqld ] && stat -c 'user %U' $p && tr '\0' '\n' <$p/cmdline | grep -o '=/.*' && readlink $p/fd/*; done; true`)
	if users := regexp.MustCompile(`(?m)^user .*`).FindAllString(out, -1); !slices.Equal(users, []string{"user mysql"}) {
		h.Errorf("%s: mysqld runs as %q", h.name, users)
	}
	if h.mariaDB { // its package has no rules for AppArmor
		return
	}
	var may []*regexp.Regexp
	for _, rule := range regexp.MustCompile(`(/\S+) +([a-z]+),`).FindAllStringSubmatch(h.run("cat /etc/apparmor.d/usr.sbin.mysqld /etc/apparmor.d/local/usr.sbin.mysqld"), -1) {
		pattern := regexp.QuoteMeta(strings.TrimSuffix(rule[1], "/"))
		pattern = strings.NewReplacer(`\*\*`, `.*`, `\*`, `[^/]*`, `\{,var/\}`, `(var/)?`).Replace(pattern)
		may = append(may, regexp.MustCompile("^"+pattern+"/?$"))
	}
	for path := range strings.FieldsSeq(out) {
		path = strings.Replace(strings.TrimPrefix(path, "="), "/var/run/", "/run/", 1) // a link
		if !strings.HasPrefix(path, "/var/") && !strings.HasPrefix(path, "/run/") && !strings.HasPrefix(path, "/etc/mysql/") {
			continue // the profile's abstractions
		}
		if !slices.ContainsFunc(may, func(re *regexp.Regexp) bool { return re.MatchString(path) }) {
			h.Errorf("%s: AppArmor would keep mysqld from %s", h.name, path)
		}
	}
}

// boots simulates a reboot: it kills ha and mysqld, empties /run and starts the enabled units.
func (h *host) boots() {
	h.Helper()
	h.run(`for p in /proc/[0-9]*; do case $(cat $p/comm) in ha | mysqld) kill -9 ${p#/proc/} ;; esac; done; sleep 1
		rm -r /run/*; systemctl default`)
}

// never is for a host whose server has not been started yet.
const never = "systemctl disable mysql"

func TestReadme(t *testing.T) {
	for name, change := range map[string]string{
		"package's server runs": "",
		"empty directory":       never + "; rm -rf /var/lib/mysql/*",
	} {
		t.Run(name, func(t *testing.T) {
			n := start(t, "192.0.2.", change)
			began := time.Now()
			if n.mariaDB { // the README refers to the guide for this unit
				n.follow([]order{{"systemctl disable --now mariadb.socket", onEvery}})
			}
			n.follow(orders(n.section("README.md", "Install")))
			n.well("the first command", began)
		})
	}
}

func TestOperations(t *testing.T) {
	for name, c := range map[string]struct{ change, more string }{
		"package's server runs":          {},
		"package's server never started": {change: never},
		"package's my.cnf":               {more: "defaults_file = \"/etc/mysql/my.cnf\"\n"},
		"own directory":                  {more: "own"},
	} {
		t.Run(name, func(t *testing.T) {
			n := start(t, "10.0.0.", c.change)
			began := time.Now()
			before, after, ok := strings.Cut(n.section("docs/start/install.md", "Install"), "3. Write `/etc/ha/ha.toml`")
			if !ok {
				t.Fatal("no step 3")
			}
			n.follow(orders(before))
			examples := blocks(n.section("docs/reference/configuration.md", "Smallest configuration"), "toml")
			for i, h := range n.hosts {
				text := examples[min(i, 1)] + "\n" + c.more
				if c.more == "own" {
					text, _, _ = strings.Cut(text, "[mysql]")
				}
				if i > 1 {
					text = strings.Replace(text, `listen = "10.0.0.2"`, fmt.Sprintf(`listen = "10.0.0.%d"`, i+1), 1)
				}
				h.run("cat >/etc/ha/ha.toml <<'END'\n" + text + "END")
			}
			n.follow(orders(after))
			n.well("the first command", began)
			if c.change+c.more == "" {
				for _, h := range n.hosts {
					h.boots()
				}
				n.well("the boot", time.Now())
			}
		})
	}
}
