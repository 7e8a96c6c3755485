package api

import "time"

// Paths of the cluster-wide settings that have keys in ha.toml.
const (
	PathSettings      = "/v1/settings"       // GET → SharedSettings; POST SetSettings → SharedSettings
	PathSettingsCheck = "/v1/settings/check" // POST proposed settings → whether this host's mysqld has checked it
	PathHostSettings  = "/v1/settings/host"  // POST the revision to wait for → HostSettings
)

// SettingsTimeout is how long a host may take to check a change of the settings, and again to apply it.
const SettingsTimeout = 30 * time.Second

// SetSettings changes cluster-wide settings atomically. Each is given as key=value.
type SetSettings struct {
	Set []string `json:"set"`
	By  string   `json:"by"`
	// DryRun only checks the change. The reply has no hosts.
	DryRun bool `json:"dry_run,omitempty"`
}

// SharedSettings is the cluster's values, and what each host makes of them.
type SharedSettings struct {
	Values  map[string]string `json:"values"`
	Hosts   []HostSettings    `json:"hosts"`
	Changed []Change          `json:"changed,omitempty"`
}

// HostSettings is the values of one host.
type HostSettings struct {
	Node   string               `json:"node"`
	Values map[string]HostValue `json:"values"`
	// Note says why the host may not have the cluster's values.
	Note string `json:"note,omitempty"`
}

// HostValue is a host's value of a setting.
type HostValue struct {
	Value  string `json:"value"`
	Source string `json:"source"`
	// Pending means that mysqld gets the value at its next start. Error is its answer to SET GLOBAL, if that was unexpected.
	Pending bool   `json:"pending,omitempty"`
	Error   string `json:"error,omitempty"`
}

// Sources of a [HostValue].
const (
	FromCluster = "cluster"
	FromHost    = "ha.toml"
	FromPersist = "SET PERSIST"
	FromGlobal  = "SET GLOBAL"
)
