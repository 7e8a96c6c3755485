package mariadb

import (
	"ha/mysqlctl/flavor"
)

// clientSession uses the names of variables that every supported version knows, so that sessions can move between versions.
var clientSession = flavor.ClientSession{
	DefaultPlugin:     "mysql_native_password",
	Isolation:         "tx_isolation",
	Aliases:           map[string]string{"transaction_isolation": "tx_isolation", "transaction_read_only": "tx_read_only"},
	ListUserVariables: "SELECT CAST(VARIABLE_NAME AS BINARY) FROM information_schema.USER_VARIABLES LIMIT 100000",
	KeepsWarnings:     true,
	Sequences:         true,
	SetRole: func(current string) string {
		if current == "" {
			return ""
		}
		return "SET ROLE " + flavor.QuoteName(current)
	},
}

func (sessions) ClientSession() *flavor.ClientSession { return &clientSession }
