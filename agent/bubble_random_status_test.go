// This file checks the status against what then happens.

package agent

import (
	"slices"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/api"
)

// status returns the coordinator's status, or the zero value.
func (h *history) status() (st api.Status) {
	if c, _ := h.coordinator(); c != nil {
		st, _ = c.conn.CoordinatorStatus(h.t.Context())
	}
	return st
}

// pollAge is how much older than a report its facts can be: an idle agent polls once a second, and waits as long again
// before it calls a mysqld hung.
const pollAge = 2 * time.Second

// forecastSlack covers the election of a coordinator, the promotion and the clients' pauses.
const forecastSlack = 3 * time.Second

// checkForecast takes the primary's host away if the status is ok, by evidence that is newer than the last step.
func (h *history) checkForecast() {
	st := h.status()
	stale := func(c api.Claim) bool { return h.now()-time.Duration(c.AgeMS)*time.Millisecond-pollAge <= h.lastStep }
	if st.Health != api.HealthOK || slices.ContainsFunc(st.Claims, stale) || st.Request != nil || h.hidden {
		return
	}
	forecast, old := st.Verdict.HostDies, h.writableHost()
	if old == nil || old.name != st.Primary {
		h.t.Fatalf("%v: the status is ok with the primary %s, which is not writable", h.now(), st.Primary)
	}
	if forecast.Not != "" {
		return // the cluster is set up without a failover
	}
	h.note("%s: lose the host, after which %v take over within %.1f s", old.name, forecast.Next, forecast.After)
	lost := h.now()
	h.cutPower(old)
	limit := time.Duration(forecast.After*float64(time.Second)) + forecastSlack
	confirmedSince := func() []ackedRow {
		return slices.DeleteFunc(h.acked(lost), func(r ackedRow) bool { return r.on == old })
	}
	for h.now()-lost < limit && len(confirmedSince()) == 0 {
		h.pass(100 * time.Millisecond)
	}
	rows := confirmedSince()
	if len(rows) == 0 {
		_, seen := h.healthy(0)
		h.t.Fatalf("%v: the forecast was wrong: no row is confirmed after %v: %s", h.now(), limit, seen)
	}
	successor := rows[0].on
	if !slices.Contains(forecast.Next, successor.name) {
		h.t.Fatalf("%v: the forecast was wrong: %s has taken over", h.now(), successor.name)
	}
	h.checkRows(successor)
}

// staysOK checks that a cluster without faults is never anything but ok.
func (h *history) staysOK(*bubbleHost) {
	h.calm()
	for range 30 {
		if h.random.IntN(3) == 0 {
			h.burst()
		}
		h.pass(time.Duration(h.random.Int64N(int64(400 * time.Millisecond))))
		if st := h.status(); st.Health != api.HealthOK {
			h.t.Fatalf("%v: a false alarm: %s: %+v %+v", h.now(), st.Health, st.Claims, st.Issues)
		}
	}
}

// The hosts share a disk that is slow for two syncs in three. A replica that probed it only every ten seconds could meet
// the fast ones alone for a while, and would then pass for a better place for the primary.
//
//ha:run none=test idle
func TestBubbleSharedSlowDiskIsNoAlarm(t *testing.T) {
	inHistory(t, 1, clusterShapes[0], func(h *history) {
		const luckyProbes = 5
		primary, _ := h.calm()
		h.pass(30 * time.Second)
		earlier := map[*bubbleHost]int{}
		for _, host := range h.servers() {
			host.db.View(func(s *nodetest.State) { earlier[host] = s.Probes })
		}
		for range 45 {
			for _, host := range h.servers() {
				host.db.Set(func(s *nodetest.State) {
					n := s.Probes - earlier[host]
					s.ProbeTakes = 50 * time.Millisecond
					if n%3 == 0 || host != primary && n < luckyProbes {
						s.ProbeTakes = time.Millisecond
					}
				})
			}
			h.burst()
			h.pass(time.Second)
			if st := h.status(); st.Health != api.HealthOK {
				h.t.Fatalf("%s: %+v", st.Health, st.Issues)
			}
		}
	})
}

// A witness reports its log as stalled only after two seconds. Until then, its evidence must count as that old.
//
//ha:run none=test idle
func TestBubbleWitnessWithHangingWriteIsOldEvidence(t *testing.T) {
	inHistory(t, 1, clusterShapes[1], func(h *history) {
		h.calm()
		h.hangLog(h.members[len(h.members)-1])
		h.burst()
		const hangsFor = 1500 * time.Millisecond
		h.pass(hangsFor)
		st := h.status()
		if !slices.ContainsFunc(st.Claims, func(c api.Claim) bool { return c.AgeMS >= hangsFor.Milliseconds() }) {
			h.t.Errorf("%s: %+v", st.Health, st.Claims)
		}
	})
}
