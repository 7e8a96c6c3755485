package api

// Known tells an agent that a cluster takes its host for a member: for the node that it was before its
// disks were emptied.
type Known struct {
	Address string `json:"address"` // of the agent that says so
}
