package packages_test

import "testing"

// repackServer builds the next release of the installed server package, with the same files and scripts.
const repackServer = `set -e
p=mysql-server; [ ! -e /usr/sbin/mariadbd ] || p=mariadb-server
mkdir -p /tmp/next/DEBIAN; cd /tmp/next
dpkg -L $p | grep '^/.*/' | tar -c --no-recursion --ignore-failed-read -T - 2>/dev/null | tar -x
for f in /var/lib/dpkg/info/$p.*; do [ ${f##*.} = list ] || cp $f DEBIAN/${f##*.}; done
dpkg-query -W -f 'Package: ${Package}\nVersion: ${Version}+1\nArchitecture: ${Architecture}\nMaintainer: test\nDescription: test\n' $p >DEBIAN/control
dpkg-deb -Znone -b . /tmp/next.deb`

// upgradeServer also changes the time of the binary, which is in another package.
const upgradeServer = "DEBIAN_FRONTEND=noninteractive apt-get -y install /tmp/next.deb && touch /usr/sbin/mysqld"

func TestServerUpgrade(t *testing.T) {
	s := newSite(t)
	all := []*host{s.add("db1", 1), s.add("db2", 2), s.add("db3", 3)}
	db1 := all[0]
	db1.Exec(installPackage + " && ha setup && mysql -e 'CREATE USER app@localhost'")
	for _, h := range all[1:] {
		h.Exec(installPackage + " && ha setup --join 10.0.0.1 <<<" + db1.Exec("cat /etc/ha/secret"))
	}
	db1.healthy()
	const (
		login    = "setpriv --reuid 1234 --regid 1234 --clear-groups mysql -u app -e 'DO 1'"
		dataFile = "stat -c '%i %w' /var/lib/mysql/ibdata1" // a rebuild replaces it
	)
	pids, data := map[*host]string{}, map[*host]string{}
	for _, h := range all {
		_, pids[h] = h.pids()
		h.Exec(repackServer)
		h.Exec(upgradeServer + " && test ! -L /etc/mysql/FROZEN && " + login)
		h.says("refuse", "! systemctl stop mysql")
		data[h] = h.Exec(dataFile)
		if _, now := h.pids(); now != pids[h] {
			t.Errorf("%s: the package restarted mysqld", h.Name)
		}
	}
	db1.Exec("ha mysqld restart --pending")
	db1.healthy()
	for _, h := range all {
		h.says(data[h], login+" && "+dataFile)
		if _, now := h.pids(); now == pids[h] {
			t.Errorf("%s: mysqld was not restarted", h.Name)
		}
	}
}
