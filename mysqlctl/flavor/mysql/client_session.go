package mysql

import "ha/mysqlctl/flavor"

var mysqlClientSession = flavor.ClientSession{
	DefaultPlugin: "caching_sha2_password",
	Isolation:     "transaction_isolation",
	TracksGTIDs:   true,
	SetRole: func(current string) string {
		if current == "NONE" {
			return ""
		}
		return "SET ROLE " + current // the server has quoted the names
	},
}

func (sessionsPart) ClientSession() *flavor.ClientSession { return &mysqlClientSession }
