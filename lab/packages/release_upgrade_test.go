package packages_test

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"ha/lab/stage"
)

const (
	lastRelease = "cb30f977"
	// operatorFiles prints the contents and times of the configuration, and which units are enabled.
	operatorFiles = `find /etc/ha /etc/mysql /etc/systemd/system ! -type d ! -name ha.toml.example -printf '%p %m %u %T@ %l\n' -type f -exec sha256sum {} \; | sort`
)

// lastReleaseCluster sets up three hosts with the package of the last release.
func (s *site) lastReleaseCluster() (all []*host) {
	tree, packages := stage.ReleaseTree(s, lastRelease), *built+"/0.0.0"
	if _, err := os.Stat(packages); err != nil {
		packages = build(s.T, tree, "0.0.0")
	}
	setup := "ha setup"
	for n := 1; n <= 3; n++ {
		h := s.add(fmt.Sprint("db", n), n)
		h.upload(packages)
		h.says("ha 0.0.0 ", "apt install /root/0.0.0.deb && ha version")
		h.Exec(setup)
		all = append(all, h)
		setup = "ha setup --join " + all[0].Addr + " <<<" + all[0].Exec("cat /etc/ha/secret")
	}
	all[0].healthy()
	return all
}

func TestReleaseUpgrade(t *testing.T) {
	s := newSite(t)
	all := s.lastReleaseCluster()
	status := (&week{site: s, db: all}).status
	before := status()
	i := slices.IndexFunc(all, func(h *host) bool { return h.Name == before.Primary })
	all[1], all[i] = all[i], all[1] // so that an old primary has a new replica, and then a new primary an old one
	primary := all[1]
	primary.Exec(`mysql -e "CREATE DATABASE shop; CREATE TABLE shop.t (id INT AUTO_INCREMENT PRIMARY KEY, at DATETIME(6)); CREATE USER shop IDENTIFIED BY 'shop'; GRANT ALL ON shop.* TO shop"`)
	client := all[0].writes(primary.Addr)
	stillWrites := func() {
		last := primary.Exec("mysql -Ne 'SELECT COUNT(*) FROM shop.t'")
		for _, h := range all {
			h.shows("1", "mysql -Ne 'SELECT COUNT(*) > "+last+" FROM shop.t'")
		}
		primary.healthy()
	}
	stillWrites()

	const setOption = "ha config set mysql.options.max_connections=500"
	files, servers := map[*host]string{}, map[*host]string{}
	for _, h := range all {
		files[h] = h.Exec(operatorFiles)
		_, servers[h] = h.pids()
		h.says("the agent was restarted, mysqld was not", "apt install /root/ha_*.deb")
		stillWrites()
		if h != all[2] {
			h.Exec("! ha events | grep 'level 5 is in force'")
		}
	}
	for _, h := range all {
		agent, _ := h.pids()
		h.says("nothing to change", "ha setup")
		if now, mysqld := h.pids(); now != agent || mysqld != servers[h] {
			t.Errorf("%s: agent %s then %s, mysqld %s then %s", h.Name, agent, now, servers[h], mysqld)
		}
	}
	all[0].shows("1", "ha events | grep -c 'level 5 is in force'") // the upgrade guide's sign that it is final
	all[0].Exec(setOption)
	for _, h := range all {
		h.says("500", "mysql -Ne 'SELECT @@max_connections'")
	}
	stillWrites()
	client.stop()
	if now := status(); now.Epoch != before.Epoch {
		t.Errorf("epoch %d, then %d", before.Epoch, now.Epoch)
	}

	// Only now does the new release start a server from the old files.
	const contents = "mysql -Ne 'SELECT COUNT(*), SUM(CRC32(CONCAT(id, at))), @@max_connections FROM shop.t'"
	want := primary.Exec(contents)
	primary.Exec("ha status; ha mysqld restart " + all[0].Name)
	primary.healthy()
	for _, h := range all {
		h.shows(want, contents)
		if now := h.Exec(operatorFiles); now != files[h] {
			t.Errorf("%s: the files were\n%s\nand are\n%s", h.Name, files[h], now)
		}
	}

	all[2].Exec(`echo 'options = ["--max-connections=300"]' >>/etc/ha/ha.toml && systemctl restart ha`)
	primary.shows("1", "ha status | grep -c '^overridden on "+all[2].Name+": mysql.options.max_connections'")
}
