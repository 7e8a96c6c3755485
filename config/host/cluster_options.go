package host

import (
	"ha/config"
	"ha/internal/statefile"
	"ha/mysqlctl/option"
)

// ClusterOptions is how far this host has come with the cluster-wide options of mysqld.
type ClusterOptions struct {
	// Next is for the next start. Started is what the last successful start had, and Live includes the changes since.
	Next    option.Set `json:"next"`
	Live    option.Set `json:"live"`
	Started option.Set `json:"started"`
	// Wanted is what the settings of Revision ask for. Rejected says why Next differs from it.
	Wanted   option.Set `json:"wanted"`
	Revision int64      `json:"revision"`
	Rejected string     `json:"rejected,omitempty"`
	// StartFailed means that Wanted was rejected by a start of mysqld, rather than by a check.
	StartFailed bool `json:"start_failed,omitempty"`
	// Data has the options with which the primary's data were created.
	Data option.Set `json:"data,omitempty"`
	// Hidden has the options that override my.cnf, by name.
	Hidden map[string]HiddenOption `json:"hidden,omitempty"`
}

// HiddenOption is what my.cnf said when an option that overrides it got its value. A later edit has no effect.
type HiddenOption struct {
	By    option.Option `json:"by"`
	MyCnf string        `json:"my_cnf"`
}

// ReadClusterOptions returns the zero value if none can be read. The agent then gets them from the cluster.
func ReadClusterOptions(c *config.Config) (o ClusterOptions) {
	o, _, _ = statefile.ReadJSON[ClusterOptions](statefile.ClusterOptions.In(c.DataDir))
	return o
}

// Write saves the options in the agent's data directory.
func (o ClusterOptions) Write(c *config.Config) error {
	return statefile.ClusterOptions.In(c.DataDir).WriteJSON(o)
}
