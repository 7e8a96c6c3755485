package flavor

var mysqlClientSession = ClientSession{
	DefaultPlugin: "caching_sha2_password",
	Isolation:     "transaction_isolation",
	SetRole: func(current string) string {
		if current == "NONE" {
			return ""
		}
		return "SET ROLE " + current // the server has quoted the names
	},
}

func (mysqlSessions) ClientSession() *ClientSession { return &mysqlClientSession }
