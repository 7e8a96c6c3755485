// Package packages_test installs, upgrades and removes the packages on hosts with systemd,
// while clients write to the servers. Start with TestPackages; make suite NAME=packages-test runs it.
package packages_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/lab/hosts/hoststest"
)

//ha:package mysql=release alone needs=systemd -server-root=$DEPS/systemd/root
//ha:package mariadb=release alone needs=systemd,mariadb -server-root=$DEPS/systemd-mariadb/root

var (
	root  = flag.String("root", "", "a root `directory` with systemd and the shells, as root.sh makes it")
	built = flag.String("built", "", "a `directory` with packages in 0.0.1 and 0.0.2 (default: they are built)")
)

// noticed is how long a client has to wait for a commit before it counts as an interruption. The
// machine is busy: three hosts are on it.
const noticed = 2 * time.Second

func mysqld(t *testing.T) string {
	t.Helper()
	path := os.Getenv("HA_MYSQLD")
	if *root == "" || path == "" || os.Geteuid() != 0 {
		t.Skip("needs root, a root directory and a mysqld: make suite NAME=packages-test")
	}
	return path
}

// build makes the packages of a version from the tree in dir, and gives their directory.
func build(t *testing.T, dir, version string) string {
	t.Helper()
	out := t.TempDir()
	cmd := exec.Command(filepath.Join(dir, "scripts/packages.sh"), out)
	cmd.Env = append(os.Environ(), "VERSION="+version, "SOURCE_DATE_EPOCH=1700000000")
	if said, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	return out
}

// The same tree gives the same files, wherever it lies and whatever the umask is.
//
//ha:run mysql-9=release alone needs=packages -root=$DEPS/packages/root
func TestReproducible(t *testing.T) {
	if *root == "" {
		t.Skip("builds everything twice: make suite NAME=packages-test")
	}
	copied := t.TempDir()
	// The binary records its commit, so the copy needs the repository too.
	cp := exec.Command("bash", "-c", `cd ../.. && cp -r .git "$1" && git ls-files -zco --exclude-standard | tar --null -T - -cf - | (umask 077; tar -C "$1" --no-same-permissions -xmf -)`, "bash", copied)
	if out, err := cp.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	sums := func(dir string) string {
		text, err := os.ReadFile(filepath.Join(build(t, dir, "0.0.1"), "SHA256SUMS"))
		must(t, err)
		return string(text)
	}
	first, second := sums("../.."), sums(copied)
	if first != second || strings.Count(first, "\n") != 3 {
		t.Errorf("first\n%s\nthen\n%s", first, second)
	}
}

const configuration = `listen = "10.0.0.%d"
secret_file = "/etc/ha/secret"
%s
[mysql]
data_dir = "/var/lib/mysql"

[hooks]
on_promote = "systemctl start promoted"
`

// hookUnit is a service that the hook starts, to show that the unit's restrictions allow this.
const hookUnit = "[Service]\nType=oneshot\nExecStart=/usr/bin/touch /run/promoted\n"

// logToFile keeps the agent's log readable after its host is powered off.
const logToFile = "[Service]\nStandardError=append:/var/log/ha.log\n"

// cluster installs the package on three hosts, and starts two data nodes and a witness.
func cluster(t *testing.T, packages string) []*host {
	sw := hoststest.NewNetwork(t)
	var hosts []*host
	var watched []*hoststest.Host
	for i, name := range []string{"db1", "db2", "w"} {
		h := newHost(t, sw, name, fmt.Sprintf("10.0.0.%d", i+1))
		hosts = append(hosts, h)
		h.upload(packages)
		h.says("nothing is started yet", "dpkg -i /root/0.0.1.deb")
		if out, _ := h.Try("systemctl is-active ha ha-step-down; systemctl is-enabled ha"); out != "inactive\ninactive\ndisabled\n" {
			t.Errorf("%s: a first installation has started or enabled something: %s", name, out)
		}
		if i == 0 {
			h.Exec("umask 077; ha keygen >/etc/ha/secret")
		} else {
			hosts[0].CopyTo("/etc/ha/secret", h.Host)
		}
		join := map[bool]string{true: `join = ["10.0.0.1", "10.0.0.2"]`}[i > 0]
		if name == "w" {
			join += "\nwitness = true"
		}
		text := fmt.Sprintf(configuration, i+1, join)
		if name == "w" {
			text, _, _ = strings.Cut(text, "[mysql]")
		}
		h.Write("/etc/ha/ha.toml", text)
		h.Write("/etc/systemd/system/promoted.service", hookUnit)
		h.Exec("mkdir -p /etc/systemd/system/ha.service.d")
		h.Write("/etc/systemd/system/ha.service.d/log.conf", logToFile)
		watched = append(watched, h.Host)
		// Type=notify: it returns when the agent is a member.
		h.Exec("systemctl daemon-reload; systemctl enable --now ha ha-step-down && ha status; systemctl is-active ha")
	}
	hoststest.Watch(t, watched...)
	hosts[0].healthy()
	return hosts
}

func (h *host) healthy() {
	h.Helper()
	h.until("the cluster is healthy", stepTimeout, func() bool {
		out, err := h.Try("ha status")
		return err == nil && strings.HasPrefix(out, "ok ")
	})
}

// upload copies the packages of a directory to the host.
func (h *host) upload(dir string) {
	h.Helper()
	files, err := filepath.Glob(dir + "/ha*0.0.*")
	must(h.T, err)
	for _, f := range files {
		text, err := os.ReadFile(f)
		must(h.T, err)
		version := regexp.MustCompile(`0\.0\.\d`).FindString(filepath.Base(f))
		h.Write("/root/"+version+filepath.Ext(f), string(text))
	}
}

// pids are those of the agent and of mysqld.
func (h *host) pids() (agent, mysqld string) {
	h.Helper()
	return h.Exec("systemctl show --value -p MainPID ha"), h.Exec("pgrep -u mysql || true")
}

// writer is a client on another host that commits rows all the time, on one connection.
type writer struct {
	on   *host
	cmd  *exec.Cmd
	stop func()
}

func (h *host) writes(to string) *writer {
	h.Helper()
	cmd := h.Shell(h.Context(), `while [ ! -e /run/enough ]; do echo 'INSERT INTO shop.t (at) VALUES (NOW(6));'; sleep 0.02; done | mysql -ushop -pshop -h `+to)
	var said strings.Builder
	cmd.Stdout, cmd.Stderr = &said, &said
	must(h.T, cmd.Start())
	return &writer{on: h, cmd: cmd, stop: func() {
		h.Helper()
		h.Exec("touch /run/enough")
		if err := cmd.Wait(); err != nil {
			h.Errorf("the client was interrupted: %v: %s", err, said.String())
		}
	}}
}

func step(t *testing.T, name string, do func()) {
	t.Helper()
	t.Log("==", name)
	do()
}

//ha:run mysql-9=release alone needs=packages -root=$DEPS/packages/root
func TestPackages(t *testing.T) {
	mysqld(t)
	one, two := *built+"/0.0.1", *built+"/0.0.2"
	if *built == "" {
		one, two = build(t, "../..", "0.0.1"), build(t, "../..", "0.0.2")
	}
	hosts := cluster(t, one)
	db1, db2, w := hosts[0], hosts[1], hosts[2]
	socket := db1.Exec("find /run /tmp /var/lib -name '*.sock' | grep 'mysqld*[.]sock' | head -n 1")
	db1.Exec(`mysql -S ` + socket + ` -e "CREATE DATABASE shop; CREATE TABLE shop.t (id INT AUTO_INCREMENT PRIMARY KEY, at DATETIME(6)); CREATE USER shop IDENTIFIED BY 'shop'; GRANT ALL ON shop.* TO shop"`)
	client := w.writes("10.0.0.1")

	step(t, "upgrade", func() {
		for _, h := range []*host{w, db2, db1} {
			h.upload(two)
			agent, mysqld := h.pids()
			h.says("the agent was restarted, mysqld was not", "dpkg -i /root/0.0.2.deb")
			h.says("ha 0.0.2 ", "ha version")
			now, still := h.pids()
			if now == agent || still != mysqld {
				t.Errorf("%s: agent %s then %s, mysqld %q then %q", h.Name, agent, now, mysqld, still)
			}
			db1.healthy()
		}
	})
	step(t, "restarts without a pause", func() {
		for i := range 4 * len(hosts) { // for longer than the primary's lease
			hosts[i%len(hosts)].Exec("systemctl restart ha")
		}
		db1.healthy()
		db1.says("primary db1  epoch 1 ", "ha status")
	})
	step(t, "nothing new", func() {
		agent, _ := db1.pids()
		db1.Exec("dpkg -i /root/0.0.2.deb")
		if now, _ := db1.pids(); now != agent {
			t.Error("the agent was restarted for nothing")
		}
	})
	step(t, "mistake in the configuration", func() {
		agent, _ := db1.pids()
		db1.Exec("echo 'nonsense = 1' >>/etc/ha/ha.toml")
		db1.says("NOT restarted", "dpkg -i /root/0.0.1.deb 2>&1")
		if now, _ := db1.pids(); now != agent {
			t.Error("an agent was ended that could not start again")
		}
		db1.Exec("sed -i '/nonsense/d' /etc/ha/ha.toml && dpkg -i /root/0.0.2.deb")
	})
	step(t, "mysqld's own unit", func() {
		agent, mysqld := db1.pids()
		db1.Write("/etc/systemd/system/mysql.service", "[Service]\nExecStart=/usr/sbin/mysqld --user=mysql --datadir=/var/lib/mysql\n")
		db1.says("Operation refused", "systemctl daemon-reload; ! systemctl start mysql")
		// Another unit may still ask for it. ConditionResult is also "no" if the condition was never checked.
		db1.Write("/etc/systemd/system/shop.service",
			"[Unit]\nWants=mysql.service\nAfter=mysql.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n")
		db1.Exec("systemctl start shop")
		db1.Exec("test $(systemctl show --value -p ConditionTimestampMonotonic mysql) -gt 0")
		db1.says("ConditionResult=no", "systemctl show -p ConditionResult mysql")
		if now, still := db1.pids(); now != agent || still != mysqld {
			t.Errorf("agent %s then %s, mysqld %q then %q", agent, now, mysqld, still)
		}
	})
	step(t, "completion", func() { db1.completes() })
	step(t, "remove", func() {
		if out, err := db1.Try("dpkg -r ha"); err == nil || !strings.Contains(out, "HA-IS-PRIMARY") {
			t.Errorf("removed from the primary: %v: %s", err, out)
		}
		db1.says("active", "systemctl is-active ha")
		_, mysqld := db2.pids()
		db2.says("mysqld runs on", "dpkg -r ha")
		if still := db2.Exec("pgrep -u mysql"); still != mysqld {
			t.Errorf("mysqld %q, then %q", mysqld, still)
		}
		db2.Exec("dpkg --purge ha && test -e /etc/ha/secret -a -e /etc/ha/ha.toml -a -e /var/lib/mysql/ibdata1 -a -d /var/lib/ha")
		if out, _ := db2.Try("ls /etc/ha/ha.toml.example /etc/systemd/system/multi-user.target.wants/ha* /usr/share/doc/ha"); strings.Contains(out, "ha.toml.example\n") {
			t.Errorf("purged, and still there: %s", out)
		}
	})
	client.stop()
	gap, err := strconv.ParseFloat(db1.Exec(`mysql -S `+socket+` -Ne "SELECT MAX(TIMESTAMPDIFF(MICROSECOND, was, at))/1e6 FROM (SELECT at, LAG(at) OVER (ORDER BY id) AS was FROM shop.t) AS x"`), 64)
	if err != nil || gap > noticed.Seconds() {
		t.Errorf("clients waited %.1f s (%v)", gap, err)
	}

	step(t, "rpm", func() { db2.rpm() })
	step(t, "hook", func() {
		db1.healthy()
		db1.Exec("ha switchover --to db2")
		db2.until("the hook has started a service", time.Minute, func() bool { _, err := db2.Try("test -e /run/promoted"); return err == nil })
	})
	step(t, "failover", func() {
		db1.healthy()
		query := `mysql -S ` + socket + ` -Ne "INSERT INTO shop.t (at) VALUES (NULL); SELECT COUNT(*) FROM shop.t WHERE at IS NULL"`
		_, mysqld := db2.pids()
		db2.Exec(query + " && kill -9 " + mysqld)
		db1.until("db1 is the primary, and db2 has rejoined", stepTimeout, func() bool {
			out, _ := db1.Try("ha status")
			return strings.HasPrefix(out, "ok  primary db1 ")
		})
		if rows := db1.Exec(query); rows != "2" {
			t.Errorf("%s rows, want one from each primary", rows)
		}
		db1.Exec("ha switchover --to db2")
	})
	step(t, "shutdown of the primary's host", func() {
		db1.healthy()
		_, _ = db2.Try("systemctl poweroff") // it may end with the host
		db1.until("the role was handed over", time.Minute, func() bool {
			out, _ := db1.Try("ha events")
			return strings.Contains(out, "switchover to db1")
		})
	})
}

// Removing the package also stops an agent that is still waiting for its cluster.
//
//ha:run mysql-9=release alone needs=packages -root=$DEPS/packages/root
func TestRemoveWhileJoining(t *testing.T) {
	mysqld(t)
	packages := *built + "/0.0.1"
	if *built == "" {
		packages = build(t, "../..", "0.0.1")
	}
	h := newHost(t, hoststest.NewNetwork(t), "w", "10.0.0.3")
	h.upload(packages)
	h.Exec("dpkg -i /root/0.0.1.deb; umask 077; ha keygen >/etc/ha/secret")
	h.Write("/etc/ha/ha.toml", "listen = \"10.0.0.3\"\nsecret_file = \"/etc/ha/secret\"\njoin = [\"10.0.0.1\"]\nwitness = true\n")
	h.Exec("systemctl start --no-block ha")
	h.until("it waits for its cluster", time.Minute, func() bool {
		out, _ := h.Try("systemctl show --value -p StatusText ha")
		return strings.Contains(out, "not a member of a cluster yet")
	})
	h.Exec("dpkg -r ha")
	if out, err := h.Try("pgrep -x ha"); err == nil {
		t.Errorf("the agent runs on without its package: process %s", out)
	}
}

// rpm installs, upgrades and removes the RPM package on Debian, which runs its scripts.
func (h *host) rpm() {
	h.Helper()
	const rpm = "rpm --force-debian --nodeps "
	_, mysqld := h.pids()
	h.says("nothing is started yet", rpm+"-i /root/0.0.1.rpm 2>&1")
	h.Exec("systemctl enable --now ha")
	h.says("mysqld was not", rpm+"-U /root/0.0.2.rpm 2>&1")
	h.says("ha 0.0.2 ", "ha version")
	h.says("mysqld runs on", rpm+"-e ha 2>&1")
	if out, _ := h.Try("ls /usr/bin/ha"); strings.HasPrefix(out, "/") {
		h.Error("rpm -e leaves the program")
	}
	h.Exec(rpm + "-i /root/0.0.2.rpm && systemctl enable --now ha ha-step-down")
	if still := h.Exec("pgrep -u mysql"); still != mysqld {
		h.Errorf("mysqld %q, then %q", mysqld, still)
	}
}

// completes checks that the installed completions of the three shells find the node names.
func (h *host) completes() {
	h.Helper()
	h.says("db1 db2 w", `source /usr/share/bash-completion/bash_completion; _completion_loader ha
		compopt() { :; }; COMP_WORDS=(ha mysqld stop '') COMP_CWORD=3; _ha; echo ${COMPREPLY[*]}`)
	h.says("db2\treplica", "fish -c 'complete -C \"ha switchover --to \"'")
	h.Exec(`cat >/root/tab.zsh <<'END'
zmodload zsh/zpty
zpty shell zsh -f -i
zpty -w shell 'PS1=; autoload -U compinit; compinit -u; echo REA''DY'
zpty -r shell line '*READY*'
zpty -w -n shell $'ha switchover --to db2 --time\t'
zpty -r shell line '*--timeout*' && print found
zpty -w -n shell $'\025ha maintenance w\t'
zpty -r shell line '*maintenance w *' && print found
END`)
	h.says("found\nfound", "timeout 60 zsh -f /root/tab.zsh")
}
