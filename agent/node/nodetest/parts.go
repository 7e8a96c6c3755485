package nodetest

import "ha/agent/node/mysqld"

// AllParts is a fake that implements every part of a server.
type AllParts interface {
	mysqld.Lifecycle
	mysqld.Process
	mysqld.Files
	mysqld.Connections
	mysqld.Options
	mysqld.Primary
	mysqld.Monitor
	mysqld.Accounts
	mysqld.Replica
	mysqld.Binlogs
	mysqld.Events
	mysqld.Cloner
	mysqld.Tables
}

// Parts returns a server whose parts are all f.
func Parts(f AllParts) *mysqld.Server {
	return &mysqld.Server{
		Lifecycle: f, Process: f, Files: f, Connections: f, Options: f, Primary: f, Monitor: f, Accounts: f, Replica: f,
		Binlogs: f, Events: f, Cloner: f, Tables: f,
	}
}
