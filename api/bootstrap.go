package api

import "ha/raftnode/bootstrap"

// Candidate is what an agent says to the other initial hosts of a cluster.
type Candidate = bootstrap.Candidate
