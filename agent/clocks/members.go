// This file reads the other members' clocks.

package clocks

import (
	"context"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"ha/api"
	"ha/raftfsm"
)

const (
	askTimeout = 2 * time.Second
	// maxDifference is how far two clocks may differ. A reading can be off by askTimeout and a second.
	maxDifference = 5 * time.Second
)

// memberClock is another member's time at one uptime of this host. A step of this host's clock does not change it.
type memberClock struct {
	name   string
	wall   time.Time
	uptime time.Duration
}

// ahead returns how far this host's clock is ahead of the member's.
func (m memberClock) ahead(now reading) time.Duration {
	return now.Wall.Sub(m.wall.Add(now.Uptime - m.uptime))
}

// askMembers reads the clocks of the other members that answer.
func (svc *Service) askMembers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	members := svc.env.Cluster.CachedState().Members
	clocks := make([]memberClock, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		if m.ID != svc.env.ID {
			wg.Go(func() { clocks[i] = svc.ask(ctx, m) })
		}
	}
	wg.Wait()
	svc.mu.Lock()
	defer svc.mu.Unlock()
	svc.others = slices.DeleteFunc(clocks, func(m memberClock) bool { return m.wall.IsZero() })
}

// ask takes a member's time from the Date header, which agents of every release send. It returns zero without an answer.
func (svc *Service) ask(ctx context.Context, m raftfsm.Member) memberClock {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+m.Address+api.PathPing, nil)
	if err != nil {
		return memberClock{}
	}
	began := svc.read().Uptime
	resp, err := svc.env.HTTP.Do(req)
	if err != nil {
		return memberClock{}
	}
	defer resp.Body.Close()
	ended := svc.read().Uptime
	_, _ = io.Copy(io.Discard, resp.Body) // so that the connection is reused
	wall, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil || ended-began > askTimeout { // this host may have been paused
		return memberClock{}
	}
	return memberClock{m.Name, wall, ended}
}

// agreed returns the latest time that this host's clock and more than half of all clocks have reached.
func agreed(now reading, others []memberClock) time.Time {
	leads := []time.Duration{0}
	for _, m := range others {
		leads = append(leads, m.ahead(now))
	}
	slices.Sort(leads)
	if lead := leads[len(leads)/2]; lead > maxDifference {
		return now.Wall.Add(-lead)
	}
	return now.Wall
}
