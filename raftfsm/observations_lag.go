package raftfsm

import (
	"fmt"
	"slices"
	"time"

	"ha/mysqlctl/gtid"
)

// Applying is the progress of a replica's applier, derived from its reports and the primary's.
type Applying struct {
	// Missing counts the transactions that the primary has executed and the replica has not. Backlog counts
	// those of them that the replica has received.
	Missing uint64
	Backlog uint64
	// StalledFor is how long the replica has had a backlog without applying anything. The cause may be a long
	// transaction, a delayed applier or a stuck one.
	StalledFor time.Duration
	// Rate is the recent number of transactions applied per second while there was a backlog.
	Rate float64
}

// Drain estimates how long the replica needs to apply its relay log. It assumes that the transaction in progress
// is half done.
func (a Applying) Drain() time.Duration {
	if a.Backlog == 0 {
		return 0
	}
	remaining := a.StalledFor
	if a.Rate > 0 {
		remaining += time.Duration(min(float64(a.Backlog-1)/a.Rate, maxDrain.Seconds()) * float64(time.Second))
	}
	return min(remaining, maxDrain)
}

const maxDrain = 24 * time.Hour

// BacklogText describes the backlog for operators. It is empty if everything is applied.
func (a Applying) BacklogText() string {
	if a.Backlog == 0 {
		return ""
	}
	text := fmt.Sprintf("%d transactions", a.Backlog)
	if a.Backlog == 1 {
		text = "1 transaction"
	}
	if remaining := a.Drain(); remaining >= 2*time.Second {
		text += ", about " + remaining.Round(time.Second).String() + " more"
	}
	return text
}

// ApplyingOf returns a replica's Missing and Backlog counts from one report of the replica and one of the primary.
func ApplyingOf(primary, replica *Report) Applying {
	a := Applying{Backlog: replica.Backlog()}
	if primary != nil {
		a.Missing = primary.Executed.Beyond(replica.Executed).Count()
	}
	return a
}

// ApplyMeter measures the progress of one replica from periodic samples.
type ApplyMeter struct {
	Applying
	executed    uint64
	progressAt  time.Duration // when there was last progress, or nothing to apply
	backlogThen uint64        // the backlog at progressAt
	measured    time.Duration // the total time during which the applier was busy enough for its speed to be measured
}

// rateWindow is the period over which the applier's speed is averaged.
const rateWindow = 2 * time.Second

// Update records how many transactions the replica has executed and how many it has yet to apply. The time now
// may come from any clock.
func (m *ApplyMeter) Update(now time.Duration, executed, backlog uint64, runs bool) {
	// Measure the speed only while the applier is busy. Otherwise it would seem slow under a light write
	// load.
	if took := now - m.progressAt; executed > m.executed && executed-m.executed < m.backlogThen && took > 0 {
		m.measured += took
		m.Rate += took.Seconds() / min(m.measured, max(took, rateWindow)).Seconds() * (float64(executed-m.executed)/took.Seconds() - m.Rate)
	}
	if backlog == 0 || !runs || executed != m.executed {
		m.progressAt = now
		m.backlogThen = backlog
	}
	m.Backlog = backlog
	m.executed = executed
	m.StalledFor = now - m.progressAt
}

// executedHistory records what the primary had executed at which time. A replica's lag is then the age of the
// first transaction that it lacks. This needs no server clock, and the lag of a stopped applier keeps
// growing.
type executedHistory struct {
	primary NodeID
	uuid    string
	samples []executedSample // oldest first
}

type executedSample struct {
	at  time.Duration
	set gtid.Set
}

// sampleSpacing thins out old samples: those that are closer together than their age divided by sampleSpacing are
// dropped. A few hundred samples then cover days, and a long lag is known less precisely than a short one.
const sampleSpacing = 8

// setPrimary clears the history if the primary has changed.
func (l *executedHistory) setPrimary(primary NodeID, uuid string) {
	if l.primary != primary || l.uuid != uuid {
		*l = executedHistory{primary: primary, uuid: uuid}
	}
}

func (l *executedHistory) add(now time.Duration, set gtid.Set) {
	if n := len(l.samples); n > 0 && l.samples[n-1].set.Equal(set) {
		return
	}
	l.samples = append(l.samples, executedSample{now, set})
	kept := l.samples[:1]
	for i := 1; i < len(l.samples); i++ {
		if i+1 < len(l.samples) && l.samples[i+1].at-kept[len(kept)-1].at <= (now-l.samples[i+1].at)/sampleSpacing {
			continue
		}
		kept = append(kept, l.samples[i])
	}
	clear(l.samples[len(kept):])
	l.samples = kept
}

// lag returns the lag of a replica with the given executed set. If known is false, the real lag may be greater.
func (l *executedHistory) lag(now time.Duration, set gtid.Set) (lag time.Duration, known bool) {
	for _, sample := range slices.Backward(l.samples) {
		if set.Contains(sample.set) {
			return lag, true
		}
		lag = now - sample.at
	}
	return lag, false
}

// measureLag returns the report with the replica's lag computed from the transactions that it lacks. MySQL's
// own figure uses the timestamps of what is being applied, and is 0 when nothing is.
func (obs *Observations) measureLag(n *observedNode, r *Report) *Report {
	if r.GrantOnly || r.Mysqld != MysqldRunning {
		return r
	}
	if r.Node == obs.history.primary {
		if r.ServerUUID == obs.history.uuid {
			obs.history.add(obs.active, r.Executed)
		}
		n.applying = ApplyMeter{}
		return r
	}
	n.applying.Update(obs.active, r.Executed.Count(), r.Backlog(), r.Replica != nil && r.Replica.SQLRunning)
	n.applying.Missing = 0
	if last := len(obs.history.samples); last > 0 {
		n.applying.Missing = obs.history.samples[last-1].set.Beyond(r.Executed).Count()
	}
	if r.Replica == nil || len(obs.history.samples) == 0 {
		return r
	}
	lag, known := obs.history.lag(obs.active, r.Executed)
	if !known {
		lag = max(lag, r.Replica.Lag)
	}
	measured, replica := *r, *r.Replica // do not modify the sender's report
	replica.Lag = lag
	measured.Replica = &replica
	return &measured
}
