package api

// Known tells an agent with empty disks that its host is still a member of an existing cluster.
type Known struct {
	Address string `json:"address"` // host:port of the sending agent
}
