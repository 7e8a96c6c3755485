package agent

import (
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"ha/internal/fsutil/disktest"
)

// maxLogSync is the longest sync of an agent's log on a healthy disk.
const maxLogSync = 3 * time.Millisecond

var rowInLog = regexp.MustCompile(`row \d+\.`)

// hostDisk holds an agent's data_dir. Only the syncs of its log take time or fail, because the other files are written
// under locks that would stop the virtual clock.
type hostDisk struct {
	*disktest.Disk

	mu     sync.Mutex
	synced map[string]bool // the rows that its log has ever had on disk
	hangs  chan struct{}   // if it is not nil, syncs wait until it is closed
	fails  bool
	killed <-chan struct{} // closed when the agent is killed
}

func (h *history) addDisk(host *bubbleHost) {
	d := &hostDisk{synced: map[string]bool{}}
	d.Disk = disktest.New(disktest.Config{Dir: host.cfg.DataDir, Ignore: syncedByOthers, BeforeSync: d.beforeSync, Synced: d.noteRows})
	h.t.Cleanup(d.Close)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.disks[host] = d
}

func (h *history) diskAt(ip string) *hostDisk {
	h.mu.Lock()
	defer h.mu.Unlock()
	for host, d := range h.disks {
		if host.ip == ip {
			return d
		}
	}
	return nil
}

// syncedByOthers reports whether an entry of data_dir belongs to Raft's library or to the fake server.
func syncedByOthers(name string) bool {
	name, _, _ = strings.Cut(strings.TrimPrefix(name, "."), ".")
	return name == "raft" || name == "snapshots" || name == "mysql"
}

func isLogFile(path string) bool { return strings.HasPrefix(path, "log/binlog.") }

func (d *hostDisk) beforeSync(path string) error {
	if !isLogFile(path) {
		return nil
	}
	time.Sleep(rand.N(maxLogSync))
	d.mu.Lock()
	hangs, fails, killed := d.hangs, d.fails, d.killed
	d.mu.Unlock()
	if hangs != nil {
		select {
		case <-hangs:
		case <-killed:
		}
	}
	if fails {
		return syscall.ENOSPC
	}
	return nil
}

func (d *hostDisk) noteRows(path string, added []byte) {
	if !isLogFile(path) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, row := range rowInLog.FindAll(added, -1) {
		d.synced[string(row)] = true
	}
}

func (d *hostDisk) hasSynced(row string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.synced[row]
}

func (d *hostDisk) hang() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hangs == nil {
		d.hangs = make(chan struct{})
	}
}

func (d *hostDisk) fill() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fails = true
}

func (d *hostDisk) free() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fails = false
}

func (d *hostDisk) repair() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hangs != nil {
		close(d.hangs)
	}
	d.hangs, d.fails = nil, false
}

// boot starts an agent on the files that its predecessor had when it was killed.
func (h *history) boot(host *bubbleHost) {
	host.join()
	d := h.disks[host]
	h.must(d.Restore())
	d.free() // a sync stands for all writes here, and would fail although the agent only opens its log
	if host.lostPower {
		h.must(os.RemoveAll(host.cfg.RuntimeDir))
	}
	host.lostPower = false
	host.start()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.killed = host.proc.Dead()
}

func (h *history) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}
