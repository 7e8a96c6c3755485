package mariadb

import "ha/mysqlctl/flavor"

type binlog struct {
	release
	flavor.Binlog
}

func newBinlog(r release) flavor.Binlog { return binlog{r, flavor.Default()} }
