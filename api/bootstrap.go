package api

import "ha/raftnode/bootstrap"

// Candidate is what an agent reports to the other initial hosts during bootstrap.
type Candidate = bootstrap.Candidate
