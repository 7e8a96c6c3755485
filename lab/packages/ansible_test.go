package packages_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"ha/api"
	"ha/lab/manual"
)

var withAnsible = flag.Bool("ansible", false, "-server-root has sshd and Ansible, as scripts/deps.sh ansible makes it")

const (
	playbook = "ansible-playbook -i inventory.yml ha.yml"
	create   = "-e ha_create=true"
	hurry    = "-e ha_health_timeout=1"
	db1Entry = "        db1: {ansible_host: 10.0.0.1}\n"
	db2Entry = "        db2: {ansible_host: 10.0.0.2}\n"
	db3Entry = "        db3: {ansible_host: 10.0.0.3}\n"
)

// fleet is a control node and the hosts that it reaches by SSH, as a user with sudo.
type fleet struct {
	*site
	control, witness, app, db1, db2, db3 *host

	key     string
	store   string // the hosts' /srv
	output  string // of all runs
	secrets []string
}

// emptyFleet has no hosts yet.
func emptyFleet(t *testing.T) *fleet {
	if !*withAnsible {
		t.Skip("needs a root directory with sshd and Ansible: make suite NAME=ansible")
	}
	return &fleet{site: newSite(t), store: t.TempDir()}
}

func (f *fleet) addControl(name string, number int, changes ...string) {
	f.control = f.add(name, number, append(changes, fmt.Sprintf("cp -r %q root/", manual.Path("deploy/ansible")))...)
	f.control.Write("/root/.ssh/config", "User deploy\nStrictHostKeyChecking accept-new\nServerAliveInterval 2\n")
	f.key = f.control.Exec("cd; cp ha_*.deb ansible/ha.deb; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub")
}

func newFleet(t *testing.T) *fleet {
	f := emptyFleet(t)
	f.addControl("control", 200, noServer)
	guide, err := manual.Read("docs/start/ansible.md", "")
	must(t, err)
	inventory := guide.Code("yaml")[0]
	if !strings.HasSuffix(f.control.Exec("cat /root/ansible/inventory.example.yml"), strings.TrimSpace(inventory)) ||
		!strings.Contains(string(guide), playbook+" "+create) {
		t.Fatal("the guide has another inventory than the example, or another command than this test")
	}
	f.control.Write("/root/ansible/inventory.yml", inventory)
	f.db1, f.db2 = f.managed("db1", 1), f.managed("db2", 2)
	f.witness, f.app = f.managed("witness", 9, noServer), f.managed("app", 100, noServer)
	return f
}

func (f *fleet) managed(name string, number int, changes ...string) *host {
	h := f.add(name, number, append(changes, fmt.Sprintf("mount --bind %q srv", f.store))...)
	h.Write("/etc/sudoers.d/deploy", "deploy ALL=(ALL) NOPASSWD: ALL\n")
	h.Exec("rm /root/ha_*.deb; useradd -m deploy && mkdir ~deploy/.ssh && echo " + f.key + " >~deploy/.ssh/authorized_keys")
	return h
}

// edit replaces text in the inventory.
func (f *fleet) edit(from, to string) {
	f.Helper()
	const path = "/root/ansible/inventory.yml"
	text, err := os.ReadFile(f.control.Path(path))
	if err != nil || !strings.Contains(string(text), from) {
		f.Fatalf("the inventory lacks %q: %v", from, err)
	}
	f.control.Write(path, strings.Replace(string(text), from, to, 1))
}

// run runs the playbook, and checks its success and that its output matches a pattern.
func (f *fleet) run(flags string, succeeds bool, pattern string) string {
	f.Helper()
	out := f.control.Exec("cd /root/ansible; LC_ALL=C.UTF-8 " + playbook + " " + flags + "; echo exit $?")
	f.output += out
	if strings.HasSuffix(out, "exit 0") != succeeds || !regexp.MustCompile(pattern).MatchString(strings.Join(strings.Fields(out), " ")) {
		f.Fatalf("want success=%t and %q", succeeds, pattern)
	}
	return out
}

func (f *fleet) changes(flags string)       { f.Helper(); f.run(flags, true, "changed=[1-9]") }
func (f *fleet) fails(flags, reason string) { f.Helper(); f.run(flags, false, reason) }

func (f *fleet) changesNothing(flags string) {
	f.Helper()
	if out := f.run(flags, true, "changed=0"); regexp.MustCompile("changed=[1-9]").MatchString(out) {
		f.Error("the run has changed something")
	}
}

func (f *fleet) status() api.Status { return (&week{site: f.site, db: []*host{f.db2}}).status() }

func (f *fleet) serversHave(want, variable string) {
	f.Helper()
	for _, h := range []*host{f.db1, f.db2} {
		if got := h.Exec("mysql -Ne 'SELECT @@" + variable + "'"); got != want {
			f.Errorf("%s has %s = %s, want %s", h.Name, variable, got, want)
		}
	}
}

//ha:run none=test
func TestAnsibleLint(t *testing.T) {
	if _, err := exec.LookPath("ansible-lint"); err != nil {
		t.Skip("needs ansible-lint: make deps-tests")
	}
	dir := t.TempDir() // the linter writes caches
	must(t, os.CopyFS(dir, os.DirFS(manual.Path("deploy/ansible"))))
	cmd := exec.CommandContext(t.Context(), "ansible-lint", "--offline", "--strict", "--profile=production", "ha.yml", "roles/ha")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "LC_ALL=C.UTF-8", "ANSIBLE_HOME="+dir+"/.ansible", "XDG_CACHE_HOME="+dir+"/.cache")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

//ha:run mariadb=release alone needs=ansible,mariadb -ansible -server-root=$DEPS/ansible-mariadb/root
func TestAnsible(t *testing.T) {
	t.Run("guards", testAnsibleGuards)
	t.Run("guide", testAnsibleGuide)
}

func testAnsibleGuide(t *testing.T) {
	f := newFleet(t)
	step(t, "install", f.install)
	cluster := f.status().Cluster
	f.startWriter()
	step(t, "change settings", f.changeSettings)
	step(t, "add a host", f.addHost)
	step(t, "upgrade", f.upgrade)
	f.app.Exec("! grep . /root/errors") // the remaining steps restart the router, and lose a host
	step(t, "rotate the secret, and replace the first host", f.replaceHost)
	if st := f.status(); st.Cluster != cluster || len(st.Nodes) != 4 {
		t.Errorf("cluster %s has become %s with %d nodes", cluster, st.Cluster, len(st.Nodes))
	}
	f.checkRows()
	f.checkSecrets()
}

func (f *fleet) install() {
	f.fails("", create)
	f.fails(create+" --limit db2", "a new one needs all hosts")
	f.changes(create + " --check")
	f.db1.Exec("test ! -e /usr/bin/ha -a ! -e /var/cache/ha.deb")

	f.db2.Exec("mysql -e 'CREATE DATABASE old'")
	f.fails(create, "ha takeover")
	f.db1.Exec("test ! -e /etc/ha/secret")
	f.db2.Exec("mysql -e 'DROP DATABASE old'")

	f.changes(create)
	f.app.says(f.db2.Addr, "cat /etc/ha/router.env")
	f.secrets = append(f.secrets, f.db1.Exec("cat /etc/ha/secret"))
}

// startWriter inserts rows through the router, and records those that are acknowledged.
func (f *fleet) startWriter() {
	f.db1.Exec(`mysql -e "CREATE DATABASE shop; CREATE TABLE shop.t (id INT PRIMARY KEY); CREATE USER app IDENTIFIED BY 'password'; GRANT ALL ON shop.* TO app"`)
	f.app.Write("/root/writer", "while sleep 0.2; do id=$((id+1)); "+throughRouter("INSERT INTO shop.t VALUES ('$id')")+
		" 2>>/root/errors && echo $id >>/root/acknowledged; done")
	f.app.Exec("systemd-run --unit writer sh /root/writer")
}

func (f *fleet) checkRows() {
	before := f.app.Exec("wc -l </root/acknowledged")
	f.app.shows("1", "echo $(($(wc -l </root/acknowledged) > "+before+"))")
	f.app.Exec("systemctl stop writer; cat /root/errors")
	f.app.CopyTo("/root/acknowledged", f.db1.Host, f.db2.Host, f.db3.Host)
	for _, h := range []*host{f.db1, f.db2, f.db3} {
		h.shows("0", "comm -23 <(sort /root/acknowledged) <(mysql -Ne 'SELECT id FROM shop.t' | sort) | wc -l")
	}
}

func (f *fleet) changeSettings() {
	f.changesNothing(create)

	f.edit("max_connections: 500", "max_connections: 600\n      mysql.options.back_log: 77\n      mysql.options.slow_query_log: ON")
	f.edit("    ha_settings:", "    ha_backup: {to: /srv, keep: 14d, compress: true}\n    ha_settings:")
	f.run("--check", true, "max_connections.*keep.*changed=2")
	f.edit("back_log", "bak_log")
	f.fails("--limit db1", "bak_log")
	f.serversHave("500", "max_connections")

	f.edit("bak_log", "back_log")
	f.changes("--limit db1") // like an interrupted run, it leaves the restart pending
	f.serversHave("600", "max_connections")
	f.db1.says("0", "mysql -Ne 'SELECT @@back_log = 77'")
	f.serversHave("1", "slow_query_log")
	f.db1.says("keep = 14d", "ha backup config")
	f.changes("")
	f.serversHave("77", "back_log")

	f.edit("slow_query_log: ON", "slow_query_log: null")
	f.changes("--limit ha_servers")
	f.serversHave("0", "slow_query_log")
}

func (f *fleet) addHost() {
	f.db3 = f.managed("db3", 3)
	f.edit(db1Entry, db3Entry+db1Entry)
	f.changes(create + " --limit db3")
	f.db3.says("77", "mysql -Ne 'SELECT @@back_log'")

	f.edit(db2Entry, "")
	f.changesNothing("")
	if n := len(f.status().Nodes); n != 4 {
		f.Errorf("the cluster has %d nodes, want 4", n)
	}
	f.edit(db3Entry+db1Entry, db1Entry+db2Entry+db3Entry)
}

func (f *fleet) upgrade() {
	packages := *built + "/0.0.2"
	if *built == "" {
		packages = build(f.T, "../..", "0.0.2")
	}
	f.control.upload(packages)
	f.edit("ha.deb", "/root/0.0.2.deb")
	epoch := f.status().Epoch

	f.witness.Exec("systemctl stop ha")
	f.db1.shows("7", "ha status >/dev/null; echo $?")
	f.fails(hurry, "degraded")
	f.db1.says("ha 0.0.1 ", "ha version")
	f.witness.Exec("systemctl start ha")

	f.db2.Exec("echo 'mistake = 1' >>/etc/ha/ha.toml")
	f.fails("", "mistake")
	f.db3.says("ha 0.0.1 ", "ha version")
	f.db2.says("NOT restarted", "dpkg -i /var/cache/ha.deb") // like a run that was interrupted before the restart
	f.db2.Exec("sed -i /mistake/d /etc/ha/ha.toml")

	f.run("", true, "ha_restart_routers=true")
	for _, h := range []*host{f.db1, f.db2, f.db3, f.witness} {
		h.says("ha 0.0.2 ", runningVersion("ha"))
	}
	f.app.says("ha 0.0.1 ", runningVersion("ha-router"))
	if now := f.status().Epoch; now != epoch {
		f.Errorf("epoch %d, then %d", epoch, now)
	}
}

func runningVersion(unit string) string {
	return "/proc/$(systemctl show --value -p MainPID " + unit + ")/exe version"
}

func (f *fleet) replaceHost() {
	f.changes("--limit app -e ha_restart_routers=true")
	f.app.says("ha 0.0.2 ", runningVersion("ha-router"))
	f.db2.Exec("ha secret rotate")
	secret := f.db2.Exec("cat /etc/ha/secret")
	f.secrets = append(f.secrets, secret)
	f.db1.Stop()
	f.db1 = f.managed("db1", 1)

	const routes = "for n in 2 3 9; do ip route %s unreachable 10.0.0.$n; done"
	f.control.Exec("rm -f /root/.ansible/cp/*; " + fmt.Sprintf(routes, "add"))
	f.fails(create, "a new one needs all hosts")
	f.db1.Exec("test ! -e /etc/ha")
	f.control.Exec(fmt.Sprintf(routes, "del"))

	f.changes(create + " -vvv") // shows the arguments of all modules
	for _, h := range []*host{f.db1, f.db2, f.db3, f.witness} {
		h.says(secret, "cat /etc/ha/secret")
	}
	f.app.says(f.db2.Exec("ha router credential"), "cat /etc/ha/router.credential")
}

func (f *fleet) checkSecrets() {
	f.control.Write("/root/output", f.output)
	for _, secret := range f.secrets {
		patterns := fmt.Sprintf("-F -e '%s' -e $(echo '%[1]s' | base64 -w0)", secret)
		for _, h := range []*host{f.control, f.app} {
			h.Exec("! grep -rl " + patterns + " /etc /root /home /tmp /var/tmp /var/log | grep .")
		}
		for _, h := range []*host{f.db1, f.db2, f.db3, f.witness} {
			h.Exec("! journalctl | grep " + patterns)
		}
	}
}
