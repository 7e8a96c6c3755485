// Package clocks decides by which time this host may delete something for its age, and reports a clock that differs
// from those of the other members.
//
// Start at clocks.go. members.go reads the other clocks, and steps.go watches this host's own.
package clocks

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/agent/component"
	"ha/agent/node/lease"
	"ha/internal/coded"
	"ha/internal/platform"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	checkEvery = 15 * time.Second
	// saveEvery limits how much uptime a single host takes for a step after it has crashed.
	saveEvery = 24 * time.Hour
	// A single host reports a step of at least reportedStep, for reportFor.
	reportedStep = time.Minute
	reportFor    = time.Hour
)

// Service is the component.
type Service struct {
	env  *component.Env
	read func() reading

	mu      sync.Mutex
	own     record
	unsaved bool
	others  []memberClock
}

// New returns the component. A nil uptime means the system's.
func New(env *component.Env, uptime lease.Clock) *Service {
	if uptime == nil {
		uptime = lease.SystemClock{}
	}
	boot, _ := platform.BootID() // the node does not start without it
	return open(env, func() reading { return reading{time.Now().UTC(), boot, uptime.Boottime()} })
}

func open(env *component.Env, read func() reading) *Service {
	svc := &Service{env: env, read: read, unsaved: true}
	own, err := loadRecord(svc.path(), read())
	if err != nil {
		env.Log.Warn("cannot read the record of this host's clock; a single host now keeps backups and logs for another retention period",
			"file", svc.path(), "err", err)
	}
	svc.own = own
	return svc
}

func (svc *Service) path() string { return filepath.Join(svc.env.Config.DataDir, statefile.Clock.Name) }

// Run compares the clocks until ctx is done.
func (svc *Service) Run(ctx context.Context) error {
	component.RunBounded(ctx, svc.watch)
	return nil
}

func (svc *Service) watch(ctx context.Context) {
	svc.save(true)
	defer svc.save(true)
	for saved := time.Now(); wait.Idle(ctx, checkEvery) == nil; {
		svc.askMembers(ctx)
		due := svc.single() && time.Since(saved) > saveEvery
		if due {
			saved = time.Now()
		}
		svc.save(due)
	}
}

func (svc *Service) single() bool { return len(svc.env.Cluster.CachedState().Members) == 1 }

// look reads this host's clock, and returns what is known about all clocks.
func (svc *Service) look() (record, []memberClock) {
	svc.mu.Lock()
	defer svc.mu.Unlock()
	if svc.own.observe(svc.read()) {
		svc.unsaved = true
	}
	own := svc.own
	own.Steps = slices.Clone(own.Steps)
	return own, svc.others
}

// save writes the record if it has a new step, or always.
func (svc *Service) save(always bool) {
	svc.mu.Lock()
	due := always || svc.unsaved
	svc.unsaved = false
	svc.mu.Unlock()
	if own, _ := svc.look(); due {
		if err := own.save(svc.path()); err != nil { // the next start finds a step from the older record too
			svc.env.Log.Debug("cannot save the record of this host's clock", "err", err)
		}
	}
}

// ForAge is a [schedule.Clock]. It returns the time that most members have reached. A host that is the cluster's
// majority by itself discounts the steps of its clock, and one that is cut off deletes nothing.
func (svc *Service) ForAge(ctx context.Context, age time.Duration) time.Time {
	own, others := svc.look()
	if len(others) == 0 {
		svc.askMembers(ctx)
		own, others = svc.look()
	}
	leader, _ := svc.env.Cluster.Leader()
	switch {
	case len(others) > 0:
		return agreed(own.Last, others)
	case svc.single() || leader == string(svc.env.ID):
		return own.earliest(age)
	}
	return time.Time{}
}

// Problems reports this host's clock if it differs from most others or, on a single host, if it has stepped.
func (svc *Service) Problems() []raftfsm.Problem {
	own, others := svc.look()
	var differences []string
	for _, m := range others {
		if lead := m.ahead(own.Last); lead.Abs() > maxDifference {
			differences = append(differences, describe(lead, "ahead of ", "behind ")+m.name)
		}
	}
	var text string
	switch moved := own.moved(reportFor); {
	case 2*len(differences) > len(others):
		text = "this host's clock is " + strings.Join(differences, " and ")
	case moved.Abs() >= reportedStep && svc.single():
		text = "this host's clock has stepped " + describe(moved, "forward", "back") + "; no backup or log expires earlier for that"
	default:
		return nil
	}
	return []raftfsm.Problem{{Code: coded.CodeClock, Text: text, Next: "check the host's time with `timedatectl`, and run chrony or systemd-timesyncd"}}
}

// describe rounds a difference, so that the text seldom changes between readings.
func describe(d time.Duration, positive, negative string) string {
	direction := positive
	if d < 0 {
		direction = negative
	}
	switch size := d.Abs(); {
	case size >= 48*time.Hour:
		return fmt.Sprintf("%.0f days %s", size.Hours()/24, direction)
	case size >= 100*time.Second:
		return fmt.Sprintf("%.0f minutes %s", size.Minutes(), direction)
	default:
		return fmt.Sprintf("about %s %s", size.Round(10*time.Second), direction)
	}
}
