package acks

import "time"

const (
	// speedWindow is the period over which the applier's speed is averaged.
	speedWindow = 2 * time.Second
	// blockedAfter is how long the applier may go without finishing a transaction before it counts as blocked.
	blockedAfter = 2 * time.Second
	// pausePerTransaction is how much longer a delay may be for each transaction that has been measured.
	pausePerTransaction = 10 * time.Millisecond
)

// speedMeter measures an applier while it is busy. It forgets what it measured before the applier was idle or blocked,
// because the transactions since then may be of another size.
type speedMeter struct {
	polls   []appliedAt // those of the window that found progress, oldest first
	backlog uint64      // at the last poll
	// intervals and transactions count what has been measured since the applier was last idle or blocked.
	intervals, transactions uint64
}

type appliedAt struct {
	at       time.Time
	executed uint64
}

// update records a poll, and reports whether the applier is blocked.
func (m *speedMeter) update(now time.Time, executed, backlog uint64, runs bool) (blocked bool) {
	before := m.backlog
	m.backlog = backlog
	poll := appliedAt{now, executed}
	if len(m.polls) == 0 || before == 0 || !runs {
		m.restart(poll)
		return !runs
	}
	last := m.polls[len(m.polls)-1]
	blocked = now.Sub(last.at) >= blockedAfter
	mayHaveIdled := executed < last.executed || executed-last.executed >= before
	switch {
	case executed == last.executed && blocked:
		m.restart(last)
	case executed == last.executed:
	case blocked || mayHaveIdled:
		m.restart(poll)
	default:
		m.polls = append(m.polls, poll)
		m.intervals++
		m.transactions += executed - last.executed
	}
	for len(m.polls) > 2 && now.Sub(m.polls[1].at) >= speedWindow {
		m.polls = m.polls[1:]
	}
	return blocked
}

func (m *speedMeter) restart(from appliedAt) {
	m.polls = []appliedAt{from}
	m.intervals = 0
	m.transactions = 0
}

// trustedPause returns the longest delay that the measurements justify. A few slow transactions say little about those
// behind them, so it begins at milliseconds and at least doubles with each interval.
func (m *speedMeter) trustedPause() time.Duration {
	const enough = 10 // doublings to reach maxPause
	return max(pausePerTransaction*time.Duration(m.transactions), 2*time.Millisecond<<min(m.intervals, enough))
}

// speed returns the transactions that the applier finishes in a second, or 0 if that is not known.
func (m *speedMeter) speed() float64 {
	if len(m.polls) < 2 {
		return 0
	}
	last := m.polls[len(m.polls)-1]
	since := func(p appliedAt) float64 {
		return float64(last.executed-p.executed) / max(last.at.Sub(p.at), time.Millisecond).Seconds()
	}
	// The average is steadier than the last interval, but too low just after a stall.
	return max(since(m.polls[0]), since(m.polls[len(m.polls)-2])/2)
}
