package config

import (
	"os"
	"strings"
	"testing"
	"time"
)

func TestLoadAddresses(t *testing.T) {
	c, err := Load(writeFile(t, "ha.toml", `
[[address]]
command = ["true", "a b"]
check = "true"
timeout = 3
[[address]]
name = "db.example.com"
command = "true"
release = "true"
required = true
retries = 0
check_every = "1m"
[mysql.primary_variables]
Event-Scheduler = true
validate_password.policy = 1
[mysql.replica_variables]
"validate_password.length" = 8
max_connections = "500"
`, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	c.SetDefaults()
	c.SetDefaults()
	if len(c.Addresses) != 2 {
		t.Fatalf("%+v", c.Addresses)
	}
	a, b := c.Addresses[0], c.Addresses[1]
	if a.Name != "1" || strings.Join(a.Command, "|") != "true|a b" || a.Timeout != 3*time.Second || *a.Retries != 2 || a.CheckEvery != 10*time.Second || a.Required {
		t.Errorf("%+v", a)
	}
	if b.Name != "db.example.com" || len(b.Command) != 3 || *b.Retries != 0 || b.CheckEvery != time.Minute || b.Timeout != 5*time.Second || !b.Required {
		t.Errorf("%+v", b)
	}
	var got []string
	for _, v := range append(c.MySQL.PrimaryVariables.List(), c.MySQL.ReplicaVariables.List()...) {
		got = append(got, v.Name)
	}
	if all := strings.Join(got, " "); all != "event_scheduler validate_password.policy max_connections validate_password.length" {
		t.Errorf("%s", all)
	}
}

func TestCheckAddressesAndVariables(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"no command":       {"[[address]]\nname = \"x\"", "address.command: missing for address x"},
		"no such command":  {"[[address]]\ncommand = [\"/nonexistent\"]", "address.command: /nonexistent cannot be run"},
		"no such check":    {"[[address]]\ncommand = \"true\"\ncheck = [\"/nonexistent\"]", "address.check: /nonexistent cannot be run"},
		"two of a name":    {"[[address]]\ncommand = \"true\"\n[[address]]\nname = \"1\"\ncommand = \"true\"", "address.name: \"1\" appears twice"},
		"too short":        {"[[address]]\ncommand = \"true\"\ntimeout = \"100ms\"", "address.timeout: 100ms is too short"},
		"too long":         {"[[address]]\ncommand = \"true\"\nrequired = true\ntimeout = \"9s\"", "address.timeout: 9s is too long for a required address"},
		"retries":          {"[[address]]\ncommand = \"true\"\nretries = -1", "address.retries: -1 is out of range"},
		"checked often":    {"[[address]]\ncommand = \"true\"\ncheck_every = \"1ms\"", "address.check_every: 1ms is too short"},
		"a virtual IP":     {"[[vip]]\naddress = \"10.0.0.9\"\n[[address]]\ncommand = \"true 10.0.0.9\"", "address.command: names 10.0.0.9, which is a [[vip]]"},
		"witness":          {"witness = true\n[[address]]\ncommand = \"true\"", "address: a witness has no mysqld"},
		"read_only":        {"[mysql.primary_variables]\nread-only = false", "mysql.primary_variables: read_only is set by ha (ha uses it to allow and stop writes): remove it"},
		"semi-sync":        {"[mysql.replica_variables]\nRPL_semi_sync_source_enabled = 1", "mysql.replica_variables: rpl_semi_sync_source_enabled is set by ha"},
		"sync_binlog":      {"[mysql.replica_variables]\nsync_binlog = 0", "Only a server with role = \"follower\" may have another value"},
		"server_id":        {"[mysql.primary_variables]\nserver_id = 7", "use mysql.server_id"},
		"no name":          {"[mysql.primary_variables]\n\"a = 1, b\" = 7", "\"a = 1, b\" is not the name of a system variable"},
		"no value":         {"[mysql.primary_variables]\nx = [1]", "x has the value [1]: use a string, a number, true or false"},
		"twice":            {"[mysql.primary_variables]\nmax-connections = 1\nmax_connections = 2", "max_connections appears twice"},
		"on a witness":     {"witness = true\n[mysql.primary_variables]\nx = 1", "a witness has no mysqld"},
		"follower":         {"role = \"follower\"\njoin = [\"127.0.0.1:9\"]\n[mysql.replica_variables]\nsync_binlog = 0\ninnodb_flush_log_at_trx_commit = 2", ""},
		"all of it":        {"[[address]]\ncommand = \"true\"\n[mysql.primary_variables]\nlong_query_time = 0.5", ""},
		"follower's gtids": {"role = \"follower\"\njoin = [\"127.0.0.1:9\"]\n[mysql.replica_variables]\ngtid_mode = \"OFF\"", "gtid_mode is set by ha"},
	} {
		t.Run(name, func(t *testing.T) {
			read, err := Load(writeFile(t, "ha.toml", c.text, 0o600))
			if err != nil {
				t.Fatal(err)
			}
			all := valid(t)
			all.Addresses, all.VIPs, all.Witness, all.Role = read.Addresses, read.VIPs, read.Witness, read.Role
			if read.Join != nil {
				all.Join = read.Join
			}
			all.MySQL.PrimaryVariables, all.MySQL.ReplicaVariables = read.MySQL.PrimaryVariables, read.MySQL.ReplicaVariables
			all.SetDefaults()
			switch err := all.Validate(); {
			case err == nil && c.want != "":
				t.Errorf("taken, want %q", c.want)
			case err != nil && (c.want == "" || !strings.Contains(err.Error(), c.want)):
				t.Errorf("%v, want %q", err, c.want)
			}
		})
	}
}

// The examples in the documentation are valid as written.
func TestExamplesOfAddresses(t *testing.T) {
	page, err := os.ReadFile("../docs/guides/routing.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := strings.Split(string(page), "```toml\n")[1:]
	if len(blocks) < 4 {
		t.Fatalf("%d examples", len(blocks))
	}
	for _, b := range blocks {
		text, _, _ := strings.Cut(b, "```")
		c, err := Load(writeFile(t, "ha.toml", text, 0o600))
		if err != nil {
			t.Errorf("%v in\n%s", err, text)
			continue
		}
		c.SetDefaults()
		var f problems
		c.checkAddresses(&f)
		c.checkVariables(&f)
		for _, fault := range f {
			if !strings.Contains(fault, "cannot be run") { // the example's program is not installed here
				t.Errorf("%s in\n%s", fault, text)
			}
		}
	}
}
