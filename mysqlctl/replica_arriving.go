package mysqlctl

import (
	"net"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// arrivingAfter is how long nothing else is seen of an event until the kernel is asked about its bytes.
	arrivingAfter = 300 * time.Millisecond
	// slowestDisk is how many bytes a replica's disk takes in a second at least. An event that has come is written and
	// synced at once, and nothing is seen of that either.
	slowestDisk = 20 << 20
)

// arriving sees a large event come. mysqld shows nothing of one until it has all of it and has synced it, and a
// compressed transaction of any size is one event. The kernel counts the bytes of the connection.
type arriving struct {
	mu    sync.Mutex
	gtid  string
	bytes uint64    // that had come at the last look
	came  uint64    // of them since the first
	at    time.Time // when more had
}

// see corrects how long ago something came. writing: the receiver has all of an event.
func (a *arriving) see(r *ReplicaStatus, writing bool, now time.Time, received func(host string, port int) uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if r.QueueingGTID == "" || r.IOState != "Yes" || r.HeartbeatAge < arrivingAfter {
		a.gtid = ""
		return
	}
	bytes := received(r.SourceHost, r.SourcePort)
	if a.gtid != r.QueueingGTID {
		a.gtid, a.bytes, a.came, a.at = r.QueueingGTID, bytes, 0, now.Add(-r.HeartbeatAge)
		return
	}
	if bytes > a.bytes {
		a.came += bytes - a.bytes
		a.at = now
	}
	a.bytes = bytes
	age := now.Sub(a.at)
	if writing && age < time.Duration(float64(a.came)/slowestDisk*float64(time.Second)) {
		age = 0
	}
	r.HeartbeatAge = min(r.HeartbeatAge, age)
}

// received is how many bytes have come on this host's connections to a port of another one; 0: not known.
func received(host string, port int) uint64 {
	ip := net.ParseIP(host)
	var sum uint64
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		if ip != nil && (ip.To4() != nil) != (family == unix.AF_INET) {
			continue
		}
		all, err := netlink.SocketDiagTCPInfo(family)
		if err != nil {
			continue
		}
		for _, s := range all {
			id := s.InetDiagMsg
			if s.TCPInfo != nil && id != nil && int(id.ID.DestinationPort) == port && (ip == nil || ip.Equal(id.ID.Destination)) {
				sum += s.TCPInfo.Bytes_received
			}
		}
	}
	return sum
}
