package packages_test

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ha/lab/hosts/hoststest"
)

//ha:file mysql=release alone needs=confined -confined -server-root=$DEPS/confined/root
//ha:file mariadb=release alone needs=confined,mariadb -confined -server-root=$DEPS/confined-mariadb/root

var confined = flag.Bool("confined", false, "-server-root has AppArmor and user-mode Linux, as scripts/deps.sh confined makes it")

// linkDataDirectory moves the data to another place, as the packages' own notes advise.
const linkDataDirectory = `set -e
systemctl stop mysql
data=$(ls -d /var/lib/{mysql,mariadb}/mysql 2>/dev/null | head -n 1); data=${data%/mysql}
mkdir /data; mv $data /data/db; ln -s /data/db $data
profile=$(grep -l '{' /etc/apparmor.d/*{mysqld,mariadbd} 2>/dev/null | head -n 1)
echo '/data/db/ r, /data/db/** rwk,' >>/etc/apparmor.d/local/${profile##*/}; apparmor_parser -r $profile
systemctl start mysql`

// confinedWeek is a cluster of which one host is a guest with the packaged profile enforced.
type confinedWeek struct {
	*week
	guest *guest
}

func newConfinedWeek(t *testing.T) *confinedWeek {
	if !*confined {
		t.Skip("needs a root directory with user-mode Linux: make suite NAME=confined")
	}
	w := &week{site: newSite(t), edited: map[string]*host{}}
	w.services = hoststest.Connect(t, w.network, "services", "10.0.0.200")
	return &confinedWeek{week: w}
}

func (w *confinedWeek) newGuest(name string, number int, linked bool) *host {
	w.guest = w.addGuest(name, number)
	if linked {
		w.guest.Exec(linkDataDirectory)
	}
	w.guest.Exec("dpkg --force-unsafe-io -i /root/ha_*.deb")
	return w.guest.host
}

func (w *confinedWeek) joinNative(numbers ...int) {
	for _, n := range numbers {
		h := w.add(fmt.Sprint("db", n), n, withoutAppArmor)
		h.Exec(installPackage + " && ha setup --join " + w.db[0].Addr + " <<<" + w.secret)
		w.db = append(w.db, h)
	}
	w.db[0].healthy()
}

const createOrders = "mysql -e 'CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY, total INT); INSERT INTO shop.orders VALUES (1, 30)'"

// order commits another order on a host as soon as that is the primary, and checks that all servers have it.
func (w *confinedWeek) order(on *host, sum int) {
	w.Helper()
	on.shows("0", "mysql -Ne 'SELECT @@read_only + 0'")
	on.Exec(fmt.Sprintf("mysql -e 'INSERT INTO shop.orders VALUES (%d, 1)'", sum))
	w.everywhere(strconv.Itoa(sum), sumOfOrders)
	on.healthy()
}

func (w *confinedWeek) primary() *host {
	w.db[1].healthy()
	name := w.status().Primary
	return w.db[slices.IndexFunc(w.db, func(h *host) bool { return h.Name == name })]
}

// A packaged server with data is adopted, and goes through the life of a member.
func TestConfinedAdoption(t *testing.T) {
	w := newConfinedWeek(t)
	g := w.newGuest("db1", 1, false)
	g.Exec(createOrders)
	g.says("db1 is set up: primary", "ha setup --yes")
	w.db, w.secret = []*host{g}, g.Exec("cat /etc/ha/secret")
	w.guest.checkConfined()

	w.backups()
	g.Exec("mysql -e 'DELETE FROM shop.orders'")
	found := regexp.MustCompile(`ha undo .*?([0-9a-f-]{36}:\d+|\d+-\d+-\d+)`).FindStringSubmatch(
		g.Exec("cd; ha binlog search --table shop.orders --kind delete --since 1h --identity backup.key"))
	if found == nil {
		t.Fatal("the search suggests no GTID")
	}
	g.Exec("cd; ha undo " + found[1] + " --identity backup.key --sql undo.sql && mysql <undo.sql")
	w.joinNative(2, 3)
	w.order(g, 31)

	g.Exec("pkill -9 -ou mysql -x 'mysqld|mariadbd'")
	g.shows("1", "mysql -Ne 'SELECT @@read_only + 0'")
	w.order(w.primary(), 32)
	g.Exec("ha rebuild --node db1 --from best")
	g.healthy()
	g.Exec("ha switchover --to db1")
	w.order(g, 33)

	g.Exec("logrotate -f /etc/logrotate.conf")
	g.shows("", `ls -l /proc/$(pgrep -ou mysql -x 'mysqld|mariadbd')/fd/2 | grep -E 'deleted|\.1$' || true`)
	w.stepClock()
	w.pause()
	w.guest.checkConfined()

	g.Exec("ha uninstall --yes")
	w.db = w.db[1:]
	g.says("active", "systemctl is-active mysql")
	w.primary().Exec("mysql -e 'INSERT INTO shop.orders VALUES (36, 1)'")
	g.shows("36", "mysql -Ne '"+sumOfOrders+"'")
	w.guest.checkConfined()
}

// stepClock puts the primary's clock an hour ahead, and back.
func (w *confinedWeek) stepClock() {
	g, epoch := w.guest, w.status().Epoch
	g.Exec("date -s '+1 hour'")
	w.db[1].shows("HA-CLOCK", "ha status | grep -om1 HA-CLOCK")
	g.Exec("date -s '-1 hour'")
	w.order(g.host, 34)
	if now := w.status().Epoch; now != epoch {
		w.Errorf("the step of the clock has changed the epoch from %d to %d", epoch, now)
	}
}

// pause stops the primary's host until it has been replaced.
func (w *confinedWeek) pause() {
	w.guest.signal("STOP")
	w.db[1].shows("moved", "ha status -o json | grep -qE '\"primary\": *\"db[23]\"' && echo moved")
	w.guest.signal("CONT")
	w.order(w.primary(), 35)
}

// A host with a linked data directory joins, takes over, and is backed up. Another such host restores that backup.
func TestConfinedJoinAndRestore(t *testing.T) {
	w := newConfinedWeek(t)
	first := w.add("db1", 1, withoutAppArmor)
	first.Exec(installPackage + " && " + createOrders + " && ha setup --yes")
	w.db, w.secret = []*host{first}, first.Exec("cat /etc/ha/secret")
	g := w.newGuest("db2", 2, true)
	g.Exec("ha setup --join 10.0.0.1 <<<" + w.secret)
	w.db = append(w.db, g)
	witness := w.add("witness", 3, noServer, withoutAppArmor)
	witness.Exec(installPackage + " && ha setup --witness --join 10.0.0.1 <<<" + w.secret)
	w.order(first, 31)

	first.Stop()
	w.db = w.db[1:]
	g.shows("0", "mysql -Ne 'SELECT @@read_only + 0'")
	g.Exec("ha remove db1 --gone")
	w.backups()
	w.guest.checkConfined()
	g.Stop()
	witness.Stop()

	g = w.newGuest("db4", 4, true)
	w.db = []*host{g}
	g.Write("/root/backup.key", w.key)
	g.Write("/root/s3-credentials", w.credentials)
	g.Exec("cd; ha setup --restore --replace --identity backup.key " + strings.NewReplacer(w.store...).Replace(exampleStore) + " <<<" + w.secret)
	w.order(g, 32)
	w.guest.checkConfined()

	w.sandbox()
}

// sandbox follows the advice of a sandbox that the profile forbids.
func (w *confinedWeek) sandbox() {
	const up = "ha sandbox up --dir /srv/sandbox --nodes 1 --no-router --base-address 127.0.70.0 --mysql-port 3307"
	advice := regexp.MustCompile("add `(.*)` to (\\S+), then: (.*)").FindStringSubmatch(w.guest.Exec("! " + up))
	if advice == nil {
		w.Fatal("the sandbox does not say what AppArmor denies")
	}
	w.guest.Exec(fmt.Sprintf("dmesg -C; echo '%s' >>%s && %s", advice[1], advice[2], advice[3]))
	w.guest.Exec(up + " && ha sandbox down --dir /srv/sandbox --purge")
	w.guest.checkConfined()
}
