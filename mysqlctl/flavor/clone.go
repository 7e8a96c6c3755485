package flavor

import (
	"context"
	"time"
)

// Cloning copies a server's data with SQL statements. All of it needs the feature CloneLoaded.
type Cloning interface {
	// CloneRemote returns the statement that prepares a copy of src into dataDir, and the one that makes
	// it. limit is in bytes per second, and 0 means none.
	CloneRemote(src Source, dataDir string, limit int64) (setup, clone string)
	// CloneLocal returns the statement that copies the server's own data into dataDir.
	CloneLocal(dataDir string) string
	// CloneProgress returns the progress of the current or last clone, without its Work.
	CloneProgress(ctx context.Context, q Querier) (CloneProgress, error)
	// ClassifyClone is like [Classify], but looks at the donor's error where a clone passes one on.
	ClassifyClone(err error) Class
	// KeyringKeys returns the IDs of the keys in the keyring, which an encrypted copy depends on.
	KeyringKeys(ctx context.Context, q Querier) ([]string, error)
}

// CloneProgress is how far a clone has come. Byte counts cover all stages.
type CloneProgress struct {
	Stage    string `json:"stage"` // DROP DATA, FILE COPY, PAGE COPY, REDO COPY, FILE SYNC, RESTART, RECOVERY
	State    string `json:"state"` // In Progress, Completed, Failed, Not Started
	Estimate int64  `json:"estimate"`
	Done     int64  `json:"done"`
	Network  int64  `json:"network"`
	Speed    int64  `json:"speed"` // current bytes per second
	// Work is the processor time of the copying threads, in steps of at least 10 ms. It grows while they
	// create or sync files and no bytes arrive. While they wait for the donor it grows by one step at most.
	Work time.Duration `json:"-"`
}
