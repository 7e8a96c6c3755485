package api

// BackupRequest asks for a backup.
type BackupRequest struct {
	Throttle int64 `json:"throttle,omitempty"` // the network limit in bytes per second; 0 means no limit
	// WithoutRows allows the backup even though non-InnoDB tables, whose rows CLONE does not copy, will be empty.
	WithoutRows bool `json:"without_rows,omitempty"`
}

// BackupProgress is the progress of a backup.
type BackupProgress struct {
	Phase string `json:"phase"` // copy, prepare, send, clean up
	Done  int64  `json:"done"`  // the bytes processed so far in this phase
	Total int64  `json:"total"` // the estimated total in bytes; 0 if unknown
}
