package mysqlctl

import (
	"sync"
	"time"

	"ha/mysqlctl/flavor"
)

const (
	// arrivingAfter is how long the receiver may seem idle before the agent asks the kernel whether bytes still arrive.
	arrivingAfter = 300 * time.Millisecond
	// slowestDisk is the assumed minimum write speed of a replica, in bytes per second. It limits how long
	// the receiver may spend writing one large event, during which mysqld reports no progress.
	slowestDisk = 20 << 20
)

// progress tracks when a replica last received data from its source. mysqld reports that time only for heartbeats
// and for the start and end of a transaction. Within a transaction the agent watches the receiver's position,
// and within a single event the kernel's byte count for the connection.
type progress struct {
	mu         sync.Mutex
	position   string    // the receiver's position at the last Status
	read       time.Time // when the position was read; zero if it never was
	heartbeats string
	moved      time.Time // when the position or the heartbeat count was last seen to change; zero if never

	eventMu sync.Mutex // event has its own lock, because reading the byte count lists all sockets of the host and is slow
	event   largeEvent
}

// update sets r.HeartbeatAge to the time since the replica last received anything from its source.
func (p *progress) update(r *ReplicaStatus, seen flavor.Progress) {
	p.mu.Lock()
	now := time.Now()
	// The previous Status may be seconds old. If a transaction has arrived since then, use the arrival
	// time that the server reports instead of the current time.
	explained := seen.Complete && seen.Age >= 0 && seen.Age <= now.Sub(p.read)
	r.HeartbeatAge = p.age(seen.Arrival, seen.Position != p.position && !explained, now)
	p.position, p.read = seen.Position, now
	p.mu.Unlock()

	p.eventMu.Lock()
	defer p.eventMu.Unlock()
	p.event.observe(r, seen, now, received)
}

// age returns the time since anything arrived from the source: the smaller of the server's value and the
// agent's own observation. The result is negative if neither is known.
func (p *progress) age(a flavor.Arrival, advanced bool, now time.Time) time.Duration {
	if !p.read.IsZero() && (advanced || a.Heartbeats != p.heartbeats) {
		p.moved = now
	}
	p.heartbeats = a.Heartbeats
	if observed := now.Sub(p.moved); !p.moved.IsZero() && (a.Age < 0 || observed < a.Age) {
		return observed
	}
	return a.Age
}

// largeEvent tracks a binary log event that is still arriving. mysqld reports no progress until it has received
// and synced the whole event, and a compressed transaction of any size is one event.
type largeEvent struct {
	event  string
	bytes  uint64    // the connection's byte count at the last check
	growth uint64    // how much the byte count has grown since the first check
	at     time.Time // when the byte count last grew
}

// observe lowers r.HeartbeatAge while the bytes of a large event are still arriving.
func (a *largeEvent) observe(r *ReplicaStatus, seen flavor.Progress, now time.Time, received func(host string, port int) uint64) {
	if seen.Event == "" || r.IOState != "Yes" || r.HeartbeatAge < arrivingAfter {
		a.event = ""
		return
	}
	bytes := received(r.SourceHost, r.SourcePort)
	if a.event != seen.Event {
		a.event, a.bytes, a.growth, a.at = seen.Event, bytes, 0, now.Add(-r.HeartbeatAge)
		return
	}
	if bytes > a.bytes {
		a.growth += bytes - a.bytes
		a.at = now
	}
	a.bytes = bytes
	age := now.Sub(a.at)
	if seen.Writing && age < time.Duration(float64(a.growth)/slowestDisk*float64(time.Second)) {
		age = 0
	}
	r.HeartbeatAge = min(r.HeartbeatAge, age)
}
