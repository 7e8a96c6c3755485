package raftfsm

import (
	"fmt"
	"time"

	"ha/mysqlctl/gtid"
)

// Applying is how far a replica's applier is, as its reports and the primary's show it.
type Applying struct {
	// Missing is what the primary has executed and the replica has not, Backlog what of it
	// the replica has received, in transactions.
	Missing uint64
	Backlog uint64
	// Standing is for how long it has had a backlog and applied nothing. A long transaction
	// looks so, a delayed applier, and one that is stuck.
	Standing time.Duration
	// Rate is what it lately applied in a second, while there was something to apply.
	Rate float64
}

// Drain estimates how long the replica takes to apply what it has received. Of a
// transaction that it is at nobody knows the end: as much again as it took so far.
func (a Applying) Drain() time.Duration {
	if a.Backlog == 0 {
		return 0
	}
	rest := a.Standing
	if a.Rate > 0 {
		rest += time.Duration(min(float64(a.Backlog-1)/a.Rate, longest.Seconds()) * float64(time.Second))
	}
	return min(rest, longest)
}

const longest = 24 * time.Hour

// Backlogged says it for people; empty: it has applied all.
func (a Applying) Backlogged() string {
	if a.Backlog == 0 {
		return ""
	}
	text := fmt.Sprintf("%d transactions", a.Backlog)
	if a.Backlog == 1 {
		text = "1 transaction"
	}
	if rest := a.Drain(); rest >= 2*time.Second {
		text += ", about " + rest.Round(time.Second).String() + " more"
	}
	return text
}

// ApplyingOf is what can be said without having seen earlier reports.
func ApplyingOf(primary, replica *Report) Applying {
	a := Applying{Backlog: replica.Received.Minus(replica.Executed).Count()}
	if primary != nil {
		a.Missing = primary.Executed.Minus(replica.Executed).Count()
	}
	return a
}

// ApplyMeter measures one replica, by looks at it.
type ApplyMeter struct {
	Applying
	executed uint64
	moved    time.Duration // when there was last progress, or nothing to do
	had      uint64        // the backlog then
	measured time.Duration // for how long it had enough to do
}

// rateOver is the time over which the applier's speed is taken.
const rateOver = 2 * time.Second

// Look takes in how many transactions it has executed and how many it has yet to; now is a reading of any
// clock.
func (m *ApplyMeter) Look(now time.Duration, executed, backlog uint64, runs bool) {
	// Only while it had enough to do its speed is seen: else it would seem slow where few write.
	if took := now - m.moved; executed > m.executed && executed-m.executed < m.had && took > 0 {
		m.measured += took
		m.Rate += took.Seconds() / min(m.measured, max(took, rateOver)).Seconds() * (float64(executed-m.executed)/took.Seconds() - m.Rate)
	}
	if backlog == 0 || !runs || executed != m.executed {
		m.moved, m.had = now, backlog
	}
	m.Backlog, m.executed, m.Standing = backlog, executed, now-m.moved
}

// reignLog remembers what the primary had executed at which time, so that a replica's lag
// is the age of the first of it that it lacks. No clock of a server is in it, and an
// applier that stands is ever later.
type reignLog struct {
	primary NodeID
	uuid    string
	marks   []reignMark // oldest first
}

type reignMark struct {
	at  time.Duration
	set gtid.Set
}

// markShare bounds the gaps between marks to this share of their age: some hundred are
// enough for days, and a long lag is known less exactly than a short one.
const markShare = 8

// of begins anew with another primary.
func (l *reignLog) of(primary NodeID, uuid string) {
	if l.primary != primary || l.uuid != uuid {
		*l = reignLog{primary: primary, uuid: uuid}
	}
}

func (l *reignLog) add(now time.Duration, set gtid.Set) {
	if n := len(l.marks); n > 0 && l.marks[n-1].set.Equal(set) {
		return
	}
	l.marks = append(l.marks, reignMark{now, set})
	kept := l.marks[:1]
	for i := 1; i < len(l.marks); i++ {
		if i+1 < len(l.marks) && l.marks[i+1].at-kept[len(kept)-1].at <= (now-l.marks[i+1].at)/markShare {
			continue
		}
		kept = append(kept, l.marks[i])
	}
	clear(l.marks[len(kept):])
	l.marks = kept
}

// behind gives the lag of a replica that has executed set, and whether it is known; else
// it is that at least.
func (l *reignLog) behind(now time.Duration, set gtid.Set) (lag time.Duration, known bool) {
	for i := len(l.marks) - 1; i >= 0; i-- {
		if set.Contains(l.marks[i].set) {
			return lag, true
		}
		lag = now - l.marks[i].at
	}
	return lag, false
}

// measure gives the report with the replica's lag by what it lacks; that of MySQL goes
// by time stamps in what it applies, and is 0 where nothing is applied.
func (b *Observations) measure(n *seenNode, r *Report) *Report {
	if r.GrantOnly || r.Mysqld != MysqldRunning {
		return r
	}
	if r.Node == b.reign.primary {
		if r.ServerUUID == b.reign.uuid {
			b.reign.add(b.clock, r.Executed)
		}
		n.applying = ApplyMeter{}
		return r
	}
	n.applying.Look(b.clock, r.Executed.Count(), r.Received.Minus(r.Executed).Count(), r.Replica != nil && r.Replica.SQLRunning)
	n.applying.Missing = 0
	if last := len(b.reign.marks); last > 0 {
		n.applying.Missing = b.reign.marks[last-1].set.Minus(r.Executed).Count()
	}
	if r.Replica == nil || len(b.reign.marks) == 0 {
		return r
	}
	lag, known := b.reign.behind(b.clock, r.Executed)
	if !known {
		lag = max(lag, r.Replica.Lag)
	}
	measured, replica := *r, *r.Replica // the sender's is its own
	replica.Lag = lag
	measured.Replica = &replica
	return &measured
}
