// Package install_test runs the commands of the installation pages, as a new user would,
// on three fresh hosts with Debian's package of MySQL or MariaDB. Start with TestReadme; make suite NAME=install-test runs it.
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
	"ha/internal/polltest"
	"ha/lab/hosts"
	"ha/lab/hosts/hoststest"
	"ha/lab/manual"
	"ha/lab/stage"
)

//ha:package mysql=release alone needs=debian -root=$DEPS/debian/root
//ha:package mariadb=release alone needs=debian,mariadb -root=$DEPS/debian-mariadb/root

// The hosts are namespaces with a root directory each, made by debootstrap, and addresses of
// their own. There is no systemd: the stand-in of package hosts takes its place.

// stepTimeout limits one command.
const stepTimeout = 3 * time.Minute

// setup imitates AppArmor as Debian's kernel has it. MariaDB's profile is empty.
const setup = `mount -t tmpfs tmpfs sys/kernel/security
mkdir sys/kernel/security/apparmor
[ ! -e etc/apparmor.d/usr.sbin.mysqld ] || echo '/usr/sbin/mysqld (enforce)' >sys/kernel/security/apparmor/profiles
printf '#!/bin/sh\nexec test "$*" = "-r /etc/apparmor.d/usr.sbin.mysqld"\n' >usr/local/sbin/apparmor_parser
chmod 755 usr/local/sbin/apparmor_parser
rm -f var/lib/mysql/auto.cnf # each installation creates its own`

// network holds three hosts at the addresses that the pages use.
type network struct {
	*testing.T
	hosts   []*hoststest.Host
	mariaDB bool // the hosts have MariaDB's package, and not MySQL's
}

// enough is how long a newcomer may need, from the first command to a healthy cluster.
const enough = 5 * time.Minute

var root = flag.String("root", "", "a root `directory` with mysql-server or mariadb-server, as scripts/deps.sh debian makes it")

func build(t *testing.T) string {
	if *root == "" {
		t.Skip("needs a root directory with mysql-server: make suite NAME=install-test")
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
			n.typed(h, o.text)
		}
		if o.where == once {
			n.hosts[0].CopyTo(regexp.MustCompile(`> *([^ )]+)`).FindStringSubmatch(o.text)[1], n.hosts[1:]...)
		}
	}
}

// typed runs one command.
func (n *network) typed(h *hoststest.Host, text string) {
	h.Helper()
	switch {
	case strings.HasPrefix(text, "apt install "): // lab/packages tests the package
		h.Exec("cd /root/ha && " + n.section("docs/start/install.md", "Set up by hand").Code("")[0])
	case strings.HasPrefix(text, "ha setup --join"):
		h.Exec(text + " <<<" + n.hosts[0].Exec("cat /etc/ha/secret"))
	case strings.HasPrefix(text, "ha doctor"):
		n.checkDoctor(h, text)
	case text == "ha status": // until it is ok: see awaitHealthy
	default:
		h.Exec("cd /root/ha && " + text)
	}
}

// checkDoctor checks that ha doctor reports only what it fixes, the test machine's clock, and that
// the package's my.cnf binds mysqld to 127.0.0.1.
func (n *network) checkDoctor(h *hoststest.Host, doctor string) {
	h.Helper()
	out, _ := h.Try(doctor)
	h.Logf("%s# %s\n%s", h.Name, doctor, out)
	for _, f := range regexp.MustCompile(`(?m)^HA-.*\n    .*`).FindAllString(out, -1) {
		if !strings.HasPrefix(f, "HA-CLOCK ") && !strings.HasPrefix(f, "HA-OPTION ") && !strings.Contains(f, "\n    fixed: ") {
			h.Errorf("%s: a fresh host has %s", h.Name, f)
		}
	}
	if !n.mariaDB && !strings.Contains(out, "HA-APPARMOR ") {
		h.Errorf("%s: nothing is said of AppArmor", h.Name)
	}
}

// start makes three hosts with what a newcomer has unpacked in /root/ha.
func start(t *testing.T, change string) *network {
	files := map[string]string{"/root/ha/ha": build(t)}
	units, err := filepath.Glob(manual.Path("deploy/systemd/*"))
	hoststest.Must(t, err)
	for _, unit := range units {
		files["/root/ha/deploy/systemd/"+filepath.Base(unit)] = unit
	}
	n := &network{T: t, mariaDB: fsutil.Exists(filepath.Join(*root, "usr/sbin/mariadbd"))}
	lan := hoststest.NewNetwork(t)
	for i := 1; i <= 3; i++ {
		h := hoststest.Boot(t, lan, hosts.Config{Name: fmt.Sprint("db", i), Addr: fmt.Sprint("10.0.0.", i), Root: *root, Setup: setup, Files: files}, stepTimeout)
		h.Exec(change)
		h.Exec("systemctl default")
		n.hosts = append(n.hosts, h)
	}
	hoststest.Watch(t, n.hosts...)
	return n
}

var nodes = regexp.MustCompile(`(?m)^db[123] .* running `)

// awaitHealthy waits for a healthy cluster of three, then checks replication and how mysqld runs.
func (n *network) awaitHealthy(since string, began time.Time) {
	n.Helper()
	var out string
	polltest.Succeeds(n.T, enough-time.Since(began), "a healthy cluster of three", polltest.Described(func() (bool, string) {
		var err error
		out, err = n.hosts[0].Try("ha status")
		return err == nil && strings.HasPrefix(out, "ok ") && len(nodes.FindAllString(out, -1)) == 3, out
	}))
	n.Logf("from %s to a healthy cluster of three: %s\n%s", since, time.Since(began).Round(100*time.Millisecond), out)

	primary := regexp.MustCompile(`primary db([123])`).FindStringSubmatch(out)
	if primary == nil {
		n.Fatal("no primary")
	}
	n.hosts[primary[1][0]-'1'].Exec(`mysql -e "CREATE DATABASE IF NOT EXISTS shop; CREATE TABLE IF NOT EXISTS shop.t (id INT PRIMARY KEY); REPLACE INTO shop.t VALUES (42)"`)
	for _, h := range n.hosts {
		polltest.Succeeds(n.T, 20*time.Second, h.Name+" has the row", polltest.Described(func() (bool, string) {
			row, err := h.Try("mysql -Ne 'SELECT id FROM shop.t'")
			return err == nil && strings.TrimSpace(row) == "42", fmt.Sprint(err, ": ", row)
		}))
		n.checkMysqld(h)
	}
	if name := n.hosts[primary[1][0]-'1'].Exec("ha connect -- -Ne 'SELECT @@hostname'"); name != "db"+primary[1] {
		n.Errorf("ha connect reaches %s", name)
	}
}

// checkMysqld checks that mysqld runs as the user mysql, and that AppArmor allows the files it uses.
func (n *network) checkMysqld(h *hoststest.Host) {
	h.Helper()
	out := h.Exec(`for p in /proc/[0-9]*; do grep -qxE "mysqld|mariadbd" $p/comm && stat -c 'user %U' $p && tr '\0' '\n' <$p/cmdline | grep -o '=/.*' && readlink $p/fd/*; done; true`)
	if users := regexp.MustCompile(`(?m)^user .*`).FindAllString(out, -1); !slices.Equal(users, []string{"user mysql"}) {
		h.Errorf("%s: mysqld runs as %q", h.Name, users)
	}
	if n.mariaDB { // its package has no rules for AppArmor
		return
	}
	var may []*regexp.Regexp
	for _, rule := range regexp.MustCompile(`(/\S+) +([a-z]+),`).FindAllStringSubmatch(h.Exec("cat /etc/apparmor.d/usr.sbin.mysqld /etc/apparmor.d/local/usr.sbin.mysqld"), -1) {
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
			h.Errorf("%s: AppArmor would keep mysqld from %s", h.Name, path)
		}
	}
}

// reboot simulates a reboot: it kills ha and mysqld, empties /run and starts the enabled units.
func reboot(h *hoststest.Host) {
	h.Helper()
	h.Exec(`kill -9 $(cat /run/unit-ha.service) # or it would restart the agent
		for p in /proc/[0-9]*; do case $(cat $p/comm) in ha | mysqld) kill -9 ${p#/proc/} ;; esac; done; sleep 1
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
			n := start(t, change)
			began := time.Now()
			n.follow(orders(n.section("README.md", "Install")))
			n.awaitHealthy("the first command", began)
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
			n := start(t, c.change)
			began := time.Now()
			before, after, ok := strings.Cut(string(n.section("docs/start/install.md", "Set up by hand")), "3. Write `/etc/ha/ha.toml`")
			if !ok {
				t.Fatal("no step 3")
			}
			n.follow(orders(manual.Text(before)))
			examples := n.section("docs/reference/configuration.md", "Smallest configuration").Code("toml")
			for i, h := range n.hosts {
				text := examples[min(i, 1)] + c.more
				if c.more == "own" {
					text, _, _ = strings.Cut(text, "[mysql]")
				}
				if i > 1 {
					text = strings.Replace(text, `listen = "10.0.0.2"`, fmt.Sprintf(`listen = "10.0.0.%d"`, i+1), 1)
				}
				h.Exec("cat >/etc/ha/ha.toml <<'END'\n" + text + "END")
			}
			n.follow(orders(manual.Text(after)))
			n.awaitHealthy("the first command", began)
			if c.change+c.more == "" {
				for _, h := range n.hosts {
					reboot(h)
				}
				n.awaitHealthy("the boot", time.Now())
			}
		})
	}
}
