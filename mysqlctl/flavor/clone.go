package flavor

import (
	"context"
	"time"
)

// Cloning copies a server's data with the clone plugin. All its methods require the feature CloneLoaded.
type Cloning interface {
	// CloneRemote returns two statements: setup configures the clone plugin, and clone copies the data of src
	// into dataDir. limit is the maximum rate in bytes per second, or 0 for no limit.
	CloneRemote(src Source, dataDir string, limit int64) (setup, clone string)
	// CloneLocal returns the statement that copies the server's own data into dataDir.
	CloneLocal(dataDir string) string
	// CloneProgress returns the progress of the current or last clone. It does not fill in the field Work.
	CloneProgress(ctx context.Context, q Querier) (CloneProgress, error)
	// ClassifyClone is like [Classify], but if CLONE reports an error of the donor, it classifies that error.
	ClassifyClone(err error) Class
	// KeyringKeys returns the IDs of the keys in the server's keyring. Encrypted data cannot be read without them.
	KeyringKeys(ctx context.Context, q Querier) ([]string, error)
}

// CloneProgress describes the progress of a clone. The byte counts are totals over all stages.
type CloneProgress struct {
	Stage    string `json:"stage"` // DROP DATA, FILE COPY, PAGE COPY, REDO COPY, FILE SYNC, RESTART, RECOVERY
	State    string `json:"state"` // In Progress, Completed, Failed, Not Started
	Estimate int64  `json:"estimate"`
	Done     int64  `json:"done"`
	Network  int64  `json:"network"`
	Speed    int64  `json:"speed"` // current bytes per second
	// Work is the CPU time that the clone's threads have used, updated in steps of at least 10 ms. It shows that the
	// clone is making progress while it creates or syncs files. It barely grows while the clone waits for the donor.
	Work time.Duration `json:"-"`
}
