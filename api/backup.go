package api

// BackupRequest asks for a backup.
type BackupRequest struct {
	Throttle int64 `json:"throttle,omitempty"` // bytes per second on the network; 0: no limit
	// WithoutRows allows the backup even if tables that CLONE does not copy will be empty in it.
	WithoutRows bool `json:"without_rows,omitempty"`
}

// BackupProgress is the progress of a backup.
type BackupProgress struct {
	Phase string `json:"phase"` // copy, prepare, send, clean up
	Done  int64  `json:"done"`  // bytes of this phase
	Total int64  `json:"total"` // an estimate; 0: not known
}
