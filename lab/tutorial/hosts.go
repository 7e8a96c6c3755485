package main

import (
	"fmt"

	"ha/lab/hosts"
	"ha/lab/manual"
)

const (
	hostCount = 4
	network   = "10.0.0." // db1 is 10.0.0.1, and so on
)

// mysqlPackage adds the user and the unit of a MySQL package whose server was never started.
const mysqlPackage = `grep -q ^mysql: etc/passwd || {
	echo mysql:x:986:986::/nonexistent:/bin/false >>etc/passwd
	echo mysql:x:986: >>etc/group
}
mkdir -p etc/systemd/system
printf '[Install]\nWantedBy=multi-user.target\n' >etc/systemd/system/mysql.service`

// hostConfig describes host number i, counted from 1, with only ha and mysqld installed.
func hostConfig(i int, ha, mysqld string) hosts.Config {
	return hosts.Config{
		Name: fmt.Sprint("db", i), Addr: fmt.Sprint(network, i), Mysqld: mysqld, Setup: mysqlPackage,
		Files: map[string]string{
			"/usr/local/bin/ha":                        ha,
			"/etc/systemd/system/ha.service":           manual.Path("deploy/systemd/ha.service"),
			"/etc/systemd/system/ha-step-down.service": manual.Path("deploy/systemd/ha-step-down.service"),
		},
	}
}
