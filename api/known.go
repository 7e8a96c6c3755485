package api

// Known notifies an agent that a cluster still lists its host as a member, from before the host's
// disks were emptied.
type Known struct {
	Address string `json:"address"` // of the sending agent
}
