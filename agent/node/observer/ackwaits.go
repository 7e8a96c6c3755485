package observer

import (
	"time"

	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// ackWindow is the period over which waits for acknowledgements are measured.
	ackWindow = 10 * time.Second
	// The waits are reported after ackWindows windows in a row in which they took busyPercent of the time, and until
	// as many in which they took less than calmPercent. One long wait counts only in the window in which it ends.
	ackWindows  = 3
	busyPercent = 50
	calmPercent = 25
)

// ackMeter finds out from a primary's semi-sync counters whether acknowledgements limit its writes.
type ackMeter struct {
	start    mysqlctl.SourceStatus // the counters at the start of the window
	at       time.Duration         // when the window started
	against  int                   // windows in a row that contradict what is reported
	reported raftfsm.AckWaits
}

func (m *ackMeter) observe(st *mysqlctl.Status, now time.Duration) {
	c, elapsed := st.Source, now-m.at
	waits, waited, commits := c.Waits-m.start.Waits, c.Waited-m.start.Waited, c.YesTx-m.start.YesTx
	reset := waits < 0 || waited < 0 || commits < 0
	idle := elapsed >= ackWindow && waits == 0 && st.Waiting == 0
	if st.ReadOnly || !c.On || !m.start.On || reset || idle {
		*m = ackMeter{start: c, at: now}
		return
	}
	if elapsed < ackWindow {
		return
	}
	m.start = c
	m.at = now
	was, least := m.reported.Percent > 0, busyPercent
	if was {
		least = calmPercent
	}
	var found raftfsm.AckWaits
	if percent := int(min(100*waited/elapsed, 100)); percent >= least && waits > 0 {
		found = raftfsm.AckWaits{Percent: percent, Rate: float64(commits) / elapsed.Seconds(), Mean: waited / time.Duration(waits)}
	}
	m.against++
	if was == (found.Percent > 0) || m.against >= ackWindows {
		m.reported = found
		m.against = 0
	}
}
