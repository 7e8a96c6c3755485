package api

// RouterStatus describes a router that is connected to the answering agent.
type RouterStatus struct {
	Name    string   `json:"name"`
	Host    string   `json:"host"` // the address that it connects from
	Version string   `json:"version"`
	Listen  []string `json:"listen"`
	// Primary is the server that the router sends writes to, and Why explains an empty Primary.
	Primary string `json:"primary"`
	Why     string `json:"why,omitempty"`
	// Epoch is the epoch of the last primary that the router has used.
	Epoch        uint64   `json:"epoch"`
	Replicas     []string `json:"replicas"` // the servers of the read port
	Sessions     int      `json:"sessions"`
	ReadSessions int      `json:"read_sessions"`
	// WithoutPassword counts the sessions that cannot be moved because the router cannot repeat their login.
	WithoutPassword int `json:"without_password"`
	// LockHolders lists the first of the sessions that a switchover would wait for.
	LockHolders []LockHolder `json:"lock_holders,omitempty"`
	// LastChange is what happened to the sessions when Epoch began.
	LastChange SessionCounts `json:"last_change"`
}

// LockHolder is a session on the primary that holds a named lock or a table lock.
type LockHolder struct {
	Connection uint32 `json:"connection"` // its ID on the primary
	User       string `json:"user"`
	Client     string `json:"client"` // the client's address, without the port
	Lock       string `json:"lock"`   // such as "table lock" or "named lock 'cron'"
}

// SessionCounts is what happened to the sessions of a primary that was replaced.
type SessionCounts struct {
	Moved   int            `json:"moved"`
	Closed  map[string]int `json:"closed,omitempty"`  // by reason
	Pending int            `json:"pending,omitempty"` // neither moved nor closed yet
}

// SessionReport sums up what all routers did at one change of the primary.
type SessionReport struct {
	Routers int `json:"routers"` // how many have reported
	SessionCounts
	// Silent names the routers that have not reported the change.
	Silent []string `json:"silent,omitempty"`
}

// ReportSessions sums up the change to the primary of epoch. It returns nil without routers.
func ReportSessions(routers []RouterStatus, epoch uint64) *SessionReport {
	if len(routers) == 0 {
		return nil
	}
	sum := &SessionReport{SessionCounts: SessionCounts{Closed: map[string]int{}}}
	for _, r := range routers {
		if r.Epoch != epoch {
			sum.Silent = append(sum.Silent, r.Name)
			continue
		}
		sum.Routers++
		sum.Moved += r.LastChange.Moved
		sum.Pending += r.LastChange.Pending
		for why, n := range r.LastChange.Closed {
			sum.Closed[why] += n
		}
	}
	return sum
}
