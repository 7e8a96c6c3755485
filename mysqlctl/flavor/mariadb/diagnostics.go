package mariadb

import "ha/mysqlctl/flavor"

type diagnostics struct {
	release
	flavor.Diagnostics
}

func newDiagnostics(r release) flavor.Diagnostics { return diagnostics{r, flavor.Default()} }
