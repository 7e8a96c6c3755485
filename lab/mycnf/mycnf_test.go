package mycnf_test

import (
	"testing"

	"ha/lab/mycnf"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

//ha:run mysql=ci mariadb=ci
func TestServerReadsItsGroup(t *testing.T) {
	path, err := mycnf.Write(t.TempDir(), "wait_timeout = 77")
	if err != nil {
		t.Fatal(err)
	}
	n := mysqltest.Start(t, 1, func(c *mysqlctl.Config) { c.DefaultsFile = path })[0]
	query := mysqltest.ByFlavor(t, "SELECT @@key_buffer_size = 16 << 20", "SELECT @@character_set_server = 'utf8mb4'")
	if got := n.Value(query + " AND @@global.wait_timeout = 77"); got != "1" {
		t.Errorf("%s: %s", query, got)
	}
}
