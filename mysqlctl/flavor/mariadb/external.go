package mariadb

import "ha/mysqlctl/flavor"

type external struct {
	release
	flavor.External
}

func newExternal(r release) flavor.External { return external{r, flavor.Default()} }
