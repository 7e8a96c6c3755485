// Package unattended keeps a server's commits going while its agent is down or keeps crashing. crashes.go lets a starting
// agent notice its own crashes. handover.go and describe.go act on mysqld without an agent.
package unattended

import (
	"path/filepath"
	"strings"
	"time"

	"ha/agent/node/lease"
	"ha/internal/statefile"
	"ha/raftfsm"
)

// stableAfter is how long an agent must run to count as staying up.
const stableAfter = 15 * time.Second

// Run is one run of an agent. It counts as crashed unless [Run.End] is called.
type Run struct {
	file  statefile.Path
	clock lease.Clock
	began time.Duration
	// repeated is true if the last two runs have crashed, the second of them soon after its start.
	repeated bool
}

// crashRecord describes the last run, if that has not ended cleanly.
type crashRecord struct {
	Began time.Duration `json:"began"` // since the host's boot
	// AfterCrash is true if the run before it has not ended cleanly either.
	AfterCrash bool `json:"after_crash"`
}

func inRuntimeDir(file statefile.File, dir string, id raftfsm.NodeID) statefile.Path {
	return file.At(filepath.Join(dir, strings.Replace(file.Name, "*", string(id), 1)))
}

// Begin records the start of an agent. The result is usable even after an error.
func Begin(runtimeDir string, id raftfsm.NodeID, clock lease.Clock) (*Run, error) {
	r := &Run{file: inRuntimeDir(statefile.Crashes, runtimeDir, id), clock: clock, began: clock.Boottime()}
	last, _, _ := statefile.ReadJSON[crashRecord](r.file)
	crashed := last.Began > 0 && last.Began <= r.began
	r.repeated = crashed && last.AfterCrash && r.began-last.Began < stableAfter
	return r, r.file.WriteJSON(crashRecord{Began: r.began, AfterCrash: crashed})
}

// End records a clean stop.
func (r *Run) End() error { return r.file.WriteJSON(crashRecord{}) }

// Uptime returns the length of the run so far.
func (r *Run) Uptime() time.Duration { return r.clock.Boottime() - r.began }

// KeepsCrashing reports whether this run is likely to end as the last ones did.
func (r *Run) KeepsCrashing() bool { return r.repeated && r.Uptime() < stableAfter }
