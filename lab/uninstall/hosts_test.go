package uninstall_test

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/internal/wait"
	"ha/lab/hosts"
	"ha/lab/hosts/hoststest"
	"ha/lab/stage"
)

var (
	root      = flag.String("root", "", "a root `directory` as `scripts/deps.sh systemd` makes it")
	powerLoss = flag.Bool("power-loss", true, "cut the power of a replica and of the primary during the command")
	must      = hoststest.Must
)

const timeout = 3 * time.Minute

// pausingSystemctl hangs after the call that /run/pause names.
const pausingSystemctl = `#!/bin/sh
/bin/systemctl "$@" || exit
if [ -e /run/pause ] && echo "$*" | grep -qf /run/pause; then touch /run/paused; sleep 600; fi
`

type host struct {
	*hoststest.Host
	network *hosts.Network
	config  hosts.Config
}

func bootHosts(t *testing.T, names ...string) (all []*host) {
	if *root == "" {
		t.Skip("needs root and a root directory: see -root")
	}
	binary := filepath.Join(t.TempDir(), "ha")
	if err := stage.Build(t.Context(), binary, "ha"); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"/usr/local/bin/ha": binary}
	for _, unit := range []string{"ha.service", "ha-step-down.service"} {
		files["/etc/systemd/system/"+unit] = "../../deploy/systemd/" + unit
	}
	network := hoststest.NewNetwork(t)
	for i, name := range names {
		c := hosts.Config{Name: name, Addr: fmt.Sprint("10.0.0.", i+1), Root: *root, Files: files, Cgroup: cgroup(t),
			Setup: hosts.OwnServerUUID + "\nrm -f etc/systemd/system/*.wants/{mysql,mariadb}.*"}
		h := &host{hoststest.Boot(t, network, c, timeout), network, c}
		h.config.Dir, h.config.Files, h.config.Setup = filepath.Dir(h.Stored("")), nil, ""
		h.Write("/usr/local/sbin/systemctl", pausingSystemctl)
		h.Write("/etc/mysql/conf.d/test.cnf", "[mysqld]\nevent_scheduler=ON\ninnodb_buffer_pool_size=32M\n")
		h.Exec("chmod a+rx /usr/local/sbin/systemctl /etc/mysql/conf.d/test.cnf; " + hosts.AwaitSystemd + "; systemctl daemon-reload")
		all = append(all, h)
	}
	return all
}

func cgroup(t *testing.T) *hosts.Cgroup {
	group, err := hosts.NewCgroup()
	must(t, err)
	t.Cleanup(func() { must(t, hosts.RemoveCgroup(group)) })
	return group
}

// configure writes the configuration of a cluster that begins on first.
func (h *host) configure(first *host) {
	text := fmt.Sprintf("listen = %q\nsecret_file = '/etc/ha/secret'\n", h.Addr)
	if h != first {
		text += fmt.Sprintf("join = [%q]\n", first.Addr)
	}
	if h.Name == "w" {
		text += "witness = true\n"
	} else {
		text += "[mysql]\ndata_dir = '/var/lib/mysql'\ndefaults_file = '/etc/mysql/my.cnf'\noptions = ['--wait-timeout=1234']\n"
	}
	h.Write("/etc/ha/ha.toml", text)
}

const restoreCommand = "rm /run/systemd/system/*/command.conf; systemctl daemon-reload"

// overrideCommand changes what the server's own unit starts, until restoreCommand is run.
func (h *host) overrideCommand(command string) {
	h.Exec(`for d in /run/systemd/system/{mysql,mariadb}.service.d; do
		mkdir -p $d; printf '[Service]\nExecStart=\nExecStart=` + command + `\n' >$d/command.conf; done; systemctl daemon-reload`)
}

// reboot kills all processes of the host, and boots it with the same files.
func (h *host) reboot() {
	h.Stop()
	group, err := os.MkdirTemp(h.config.Cgroup.Name(), "boot") // a group with children may take no process
	must(h.T, err)
	c := h.config
	c.Cgroup = new(hosts.Cgroup) // it is removed with its parent
	c.Cgroup.File, err = os.Open(group)
	must(h.T, err)
	defer c.Cgroup.Close()
	booted, err := h.network.Boot(h.Context(), c)
	must(h.T, err)
	h.Host.Host = booted
	h.Exec(hosts.AwaitSystemd)
}

// losePowerAfter runs `ha uninstall` up to a call of systemctl, and reboots.
func (h *host) losePowerAfter(call string) {
	h.Helper()
	h.await("ha uninstall --dry-run")
	h.Exec("echo '^" + call + `' >/run/pause; ha uninstall --yes &>/run/out &
		until [ -e /run/paused ]; do kill -0 $! || { cat /run/out; exit 1; }; sleep 0.1; done`)
	h.reboot()
}

func query(statements string) string { return `mysql -N -e "` + statements + `"` }

func (h *host) sql(statements string) string {
	h.Helper()
	return h.Exec(query(statements))
}

func (h *host) says(want, script string) {
	h.Helper()
	if out := h.Exec(script); !strings.Contains(out, want) {
		h.Errorf("%s: want %q in: %s", h.Name, want, out)
	}
}

// await repeats a script until it succeeds.
func (h *host) await(script string) {
	h.Helper()
	h.Exec(`until out=$( (` + script + `) 2>&1); do ((SECONDS < 120)) || { echo "$out"; exit 1; }; sleep 1; done`)
}

// awaitRows waits until a table grows.
func (h *host) awaitRows(table string) {
	h.Helper()
	h.await(fmt.Sprintf("a=$(%[1]s) && sleep 1 && b=$(%[1]s) && ((b > a))", query("SELECT COUNT(*) FROM shop."+table)))
}

// startLoad tries to write to every server, of which only the first may accept. stop returns the acknowledged rows.
func startLoad(t *testing.T, servers []*host) (stop func() []string) {
	client := hoststest.Connect(t, servers[0].network, "app", "10.0.0.9")
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	var acknowledged []string
	for i, h := range servers {
		c := mysql.NewConfig()
		c.User, c.Passwd, c.Addr, c.Timeout, c.ReadTimeout, c.Logger = "shop", "shop", h.Addr+":3306", time.Second, 5*time.Second, &mysql.NopLogger{}
		c.DialFunc = func(ctx context.Context, _, addr string) (net.Conn, error) { return client.Dial(ctx, addr) }
		connector, err := mysql.NewConnector(c)
		must(t, err)
		writers.Go(func() {
			db := sql.OpenDB(connector)
			defer db.Close()
			for id := i; wait.Sleep(ctx, 50*time.Millisecond); id += len(servers) {
				switch _, err := db.ExecContext(ctx, fmt.Sprintf("INSERT INTO shop.t VALUES (%d)", id)); {
				case err != nil:
				case i == 0:
					acknowledged = append(acknowledged, strconv.Itoa(id))
				default:
					t.Errorf("the replica %s accepted a write", c.Addr)
					return
				}
			}
		})
	}
	t.Cleanup(writers.Wait)
	return func() []string {
		cancel()
		writers.Wait()
		t.Log(len(acknowledged), "rows were acknowledged")
		return acknowledged
	}
}
