// This file starts mysqld with the cluster-wide options, and goes back to earlier values if it does not start.

package configure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ha/config/host"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
)

// failedStarts is what a series of failed starts has shown.
type failedStarts struct {
	tried []option.Set
	cause error      // of the first failure
	next  option.Set // the last attempt's options without those that mysqld complained of; nil if it named none
	// exhausted means that all choices have failed, so that the cause was something else.
	exhausted bool
}

// startChoices returns the options to start with, best first. All choices have the options that belong to the data or the
// application. A start can fail for many other reasons, and a server that lacked those would store wrong data.
func startChoices(st host.ClusterOptions) []option.Set {
	choices := []option.Set{st.Next}
	for _, name := range slices.DeleteFunc(differing(st.Next, st.Live), variable.Travels) {
		choices = append(choices, withOption(st.Next, name, st.Live[name]))
	}
	return append(choices, withTravelling(st.Live, st.Next), withTravelling(st.Started, st.Next))
}

// withTravelling returns set with the options of from that belong to the data or the application.
func withTravelling(set, from option.Set) option.Set {
	for _, name := range differing(set, from) {
		if variable.Travels(name) {
			set = withOption(set, name, from[name])
		}
	}
	return set
}

// choose returns the options for the next attempt.
func (f *failedStarts) choose(st host.ClusterOptions) option.Set {
	choices := startChoices(st)
	if f.next != nil {
		choices = slices.Insert(choices, 0, f.next)
	}
	for _, choice := range choices {
		if !slices.ContainsFunc(f.tried, func(set option.Set) bool { return maps.Equal(set, choice) }) {
			return choice
		}
	}
	*f = failedStarts{exhausted: true}
	return startChoices(st)[0]
}

func (f *failedStarts) add(used option.Set, st host.ClusterOptions, cause error) {
	f.tried = append(f.tried, used)
	f.cause = cmp.Or(f.cause, cause)
	f.next = nil
	next, named := withoutBlamed(used, st.Started, cause)
	switch {
	case mysqlctl.LacksZone(cause) && used[zoneOption] != st.Live[zoneOption]: // reconcile sets it once the tables have it
		f.next = withOption(used, zoneOption, st.Live[zoneOption])
	case mysqlctl.LacksZone(cause):
		f.next = withOption(used, zoneOption, "")
	case named:
		f.next = next
	}
}

// Start starts mysqld with the cluster's options. After a failure, the following attempts leave out the changes that
// mysqld complains of, and then changes to the host's options: each in turn, and all since the last start.
// Start does not repeat an attempt itself, because the node prepares each one.
func (o *options) Start(ctx context.Context) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer wait.Signal(o.started)
	o.adoptDataOptions(o.svc.Cluster.CachedState())
	if err := o.accept(mysqlctl.CheckMemory); err != nil { // the start checks the rest
		return err
	}
	st := *o.state.Load()
	used := o.failures.choose(st)
	o.fallback.Store(&used)
	defer o.fallback.Store(nil)
	err := o.Lifecycle.Start(ctx)
	if err == nil {
		o.recordStart(st, used)
	} else if !errors.Is(err, mysqlctl.ErrRunning) {
		o.failures.add(used, st, err)
	}
	return err
}

func (o *options) recordStart(st host.ClusterOptions, used option.Set) {
	complete := maps.Equal(withOption(used, zoneOption, st.Next[zoneOption]), st.Next)
	if !complete && !o.failures.exhausted {
		st.Rejected = fmt.Sprintf("mysqld did not start after the change of %s: %s", strings.Join(differing(used, st.Next), ", "), o.failures.cause)
		st.Next, st.StartFailed = used, true
	}
	o.setErrors.Clear()
	if used[zoneOption] != st.Next[zoneOption] {
		o.setErrors.Store(zoneOption, "mysqld has just started")
	}
	o.expected.Clear()
	o.failures = failedStarts{}
	st.Live, st.Started = used, used
	o.save(st)
}

// Initialize creates a server with the options of the cluster's data.
func (o *options) Initialize(ctx context.Context) error {
	asking, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	s, err := o.svc.Cluster.LatestState(asking) // a new member may still be reading the Raft log
	if err != nil {
		s = o.svc.Cluster.CachedState()
	}
	o.mu.Lock()
	o.adoptDataOptions(s)
	o.mu.Unlock()
	return o.Lifecycle.Initialize(ctx)
}
