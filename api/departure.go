package api

import "ha/mysqlctl/flavor"

// The paths of `ha uninstall`.
const (
	PathDeparture        = "/v1/departure"         // POST AskDeparture → Departure, on the agent's Unix socket only
	PathDepartureAccount = "/v1/departure/account" // POST a node's ID to the primary, which creates the account of Departure.Source
)

// AskDeparture asks an agent what its mysqld needs to run without it.
type AskDeparture struct {
	DryRun bool `json:"dry_run"`
}

// Departure is what a mysqld needs to run without its agent.
type Departure struct {
	// Options are the options to add to my.cnf, as --name=value.
	Options []string `json:"options"`
	// Source is the primary with an account that outlasts the cluster. It is nil on the primary.
	Source *flavor.Source `json:"source,omitempty"`
	// AgentPassword is the password of the agent's MySQL account.
	AgentPassword string `json:"agent_password"`
	// IdleAccounts belong to replicas that have left and have no session on this primary.
	IdleAccounts []string `json:"idle_accounts,omitempty"`
	// Redirect has the statements that point such a replica at this primary.
	Redirect string `json:"redirect,omitempty"`
}
