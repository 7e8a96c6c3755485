package container

import (
	"os"
	"strings"
	"testing"
)

//ha:file mysql=release suite=pairs alone needs=container HA_PAIRS=1 -server=$FLAVOR

// Backups and restores work in the guide's containers, where root has a password and there is no configuration file.
func TestPairContainerBackups(t *testing.T) {
	if os.Getenv("HA_PAIRS") == "" {
		t.Skip("set HA_PAIRS=1")
	}
	c := &cluster{shell: newShell(t)}
	sql := func(statements string) string {
		return `docker compose exec db1 sh -c 'MYSQL_PWD=$(cat /run/secrets/app-password) mysql -h router -P 6446 -u app app -Ne "` + statements + `"'`
	}
	c.step("start", c.guide("Start a cluster"))
	c.step("configure backups", c.guide("Back up"))
	c.await("docker exec ha-db1-1 ha backup list | grep -w whole")
	c.run(sql("CREATE TABLE orders (id INT PRIMARY KEY); INSERT INTO orders VALUES (1), (2), (3)"))

	c.step("replace the archiving node", c.guide("Replace a node"))
	c.run(sql("INSERT INTO orders VALUES (4); DELETE FROM orders"))
	search := strings.Fields(c.await("docker exec ha-db1-1 ha binlog search --binlogs /backup/binlogs --kind delete --table app.orders | grep -o -e '--until [0-9a-f][^ ]*'"))
	t.Log(c.run(`docker exec ha-db1-1 sh -c 'umask 077; printf "[client]\nuser=root\npassword=%s\n" $(cat /run/secrets/root-password) >/tmp/login
		ha restore --table app.orders --as restored --login /tmp/login --until ` + search[len(search)-1] + `'`))
	c.await("docker exec ha-db1-1 ha binlog search --binlogs /backup/binlogs --kind rename | grep restored")

	c.id = ""
	c.step("restore after the loss of all data", c.guide("Restore"))
	if got := c.await(sql("SELECT COUNT(*) FROM restored")); got != "4" {
		t.Errorf("%s of 4 rows are restored", got)
	}
	t.Log(c.run("docker exec ha-db1-1 ha status"))
}
