package api

// BackupRequest asks for a backup.
type BackupRequest struct {
	Throttle int64 `json:"throttle,omitempty"` // the network limit in bytes per second; 0 means no limit
	// WithoutRows allows the backup even though non-InnoDB tables, whose rows CLONE does not copy, will be empty.
	WithoutRows bool `json:"without_rows,omitempty"`
}

// BackupProgress is the progress of a backup.
type BackupProgress struct {
	Phase string `json:"phase"` // copy, prepare, compare, send, clean up
	Done  int64  `json:"done"`  // the bytes processed so far in this phase
	Total int64  `json:"total"` // the estimated total in bytes; 0 if unknown
}

// SnapshotRequest asks for a snapshot from which a packed backup can be fetched.
type SnapshotRequest struct {
	BackupRequest
	Recipients []string `json:"recipients,omitempty"` // the public keys that the donor encrypts to
}

// SnapshotRef names a snapshot in later requests.
type SnapshotRef struct {
	ID string `json:"id"`
	// Object, for PathSnapshotObject, counts from 0: the parts, then the list of files, then the block checksums.
	Object int `json:"object,omitempty"`
	// Incremental, for PathSnapshotPlan, asks for a comparison with the checksums sent to PathSnapshotBase.
	Incremental bool `json:"incremental,omitempty"`
	// Done, for PathSnapshotRelease, is true if the backup has been stored.
	Done bool `json:"done,omitempty"`
}

// SnapshotPlan is the size of the packed backup that a snapshot yields.
type SnapshotPlan struct {
	Parts int   `json:"parts"`
	Bytes int64 `json:"bytes"` // before compression
}
