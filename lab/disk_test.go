package lab_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/lab"
	"ha/mysqlctl/mysqltest"
)

//ha:run mysql=long suite=lab-fast alone
//ha:run mariadb=long alone
//ha:run mysql=release alone -all
func TestDisk(t *testing.T) { strikeAll(t, "Disk and machine") }

// oneHost starts a lab with a single host, which ends with the test.
func oneHost(t *testing.T) (*scene, *lab.Host) {
	t.Helper()
	endShared()
	s := &scene{T: t}
	l, err := lab.Up(t.Context(), lab.Options{Hosts: 1, Clients: 1, Dir: labDir(), Mysqld: os.Getenv("HA_MYSQLD")})
	s.must(err)
	t.Cleanup(l.Down)
	return s, l.Hosts[0]
}

// A power loss keeps what was synced, and drops what was appended or overwritten since, on both disks of a host.
func TestPowerLossDropsUnsyncedData(t *testing.T) {
	needLab(t)
	s, h := oneHost(t)
	synced := strings.Repeat("s", 8192)
	offsets := map[string]int{}
	for _, disk := range []string{lab.AgentDisk, lab.MySQLDisk} {
		offsets[disk+"/overwritten"], offsets[disk+"/appended"] = 0, len(synced)
	}
	for path, offset := range offsets {
		f, err := os.Create(h.Path(path))
		s.must(err)
		_, err = f.WriteString(synced)
		s.must(errors.Join(err, f.Sync()))
		_, err = f.WriteAt([]byte("unsynced"), int64(offset))
		s.must(errors.Join(err, f.Close()))
	}
	s.must(h.PowerOff())
	s.must(h.On())
	for path := range offsets {
		text, err := os.ReadFile(h.Path(path))
		s.must(err)
		if string(text) != synced {
			t.Errorf("%s has %d bytes and begins with %.8q, want only the %d synced bytes", path, len(text), text, len(synced))
		}
	}
}

// With O_DIRECT, MySQL does not sync its doublewrite files. A power loss would then drop what it has written to a hole,
// and leave no whole copy of a torn page.
//
//ha:run mysql=long alone
func TestDoublewriteFilesHaveNoHoles(t *testing.T) {
	needLab(t)
	mysqltest.SkipOnMariaDB(t, "it has no doublewrite files")
	s, h := oneHost(t)
	files, err := filepath.Glob(h.Path(lab.MySQLDisk + "/data/*.dblwr"))
	s.must(err)
	if len(files) == 0 {
		t.Fatal("mysqld has no doublewrite files")
	}
	for _, path := range files {
		f, err := os.Open(path)
		s.must(err)
		size, sizeErr := f.Seek(0, io.SeekEnd)
		hole, holeErr := f.Seek(0, unix.SEEK_HOLE)
		s.must(errors.Join(sizeErr, holeErr, f.Close()))
		if hole < size {
			t.Errorf("%s has a hole at byte %d of %d", filepath.Base(path), hole, size)
		}
	}
}

func init() {
	groups["Disk and machine"] = []fault{
		// TestBubbleDeadlines in package agent limits the outages of a full disk, and of the crash that a read-only one causes.
		{name: "data disk of the primary full", quick: true, moves: moved, inject: func(s *scene, st api.Status) {
			at := time.Now()
			s.must(s.host(st.Primary).Fill(lab.MySQLDisk))
			s.takenOver(st.Primary, at, 30*time.Second)
			s.must(s.host(st.Primary).Free(lab.MySQLDisk))
		}},
		// MySQL checks for free space only once a minute.
		{name: "data disk of the primary full for a second", moves: moved, inject: func(s *scene, st api.Status) {
			at := time.Now()
			s.must(s.host(st.Primary).Fill(lab.MySQLDisk))
			s.wait(time.Second)
			s.must(s.host(st.Primary).Free(lab.MySQLDisk))
			s.takenOver(st.Primary, at, 30*time.Second)
		}},
		// MySQL checks for free space once a minute, and the appliers then have to catch up.
		{name: "data disks of all ackers full", direct: 5 * time.Second, recovery: 180 * time.Second, inject: func(s *scene, st api.Status) {
			for _, r := range replicas(st) {
				s.must(s.host(r).Fill(lab.MySQLDisk))
			}
			s.wait(8 * time.Second)
			s.seen("status reports %s", s.codes())
			for _, r := range replicas(st) {
				s.must(s.host(r).Free(lab.MySQLDisk))
			}
		}},
		{name: "disks of all ackers' agents full", direct: 5 * time.Second, recovery: 90 * time.Second, inject: func(s *scene, st api.Status) {
			for _, r := range replicas(st) {
				s.must(s.host(r).Fill(lab.AgentDisk))
			}
			s.wait(8 * time.Second)
			for _, r := range replicas(st) {
				s.must(s.host(r).Free(lab.AgentDisk))
			}
		}},
		{name: "file system of the primary read-only", quick: true, moves: moved, inject: func(s *scene, st api.Status) {
			h := s.host(st.Primary)
			at := time.Now()
			s.must(h.ReadOnly(lab.MySQLDisk))
			s.takenOver(st.Primary, at, 30*time.Second)
			s.must(s.Grow(50, 10*time.Second))
			s.must(h.PowerOff()) // a reboot remounts the disk
		}},
		{name: "file system of a replica read-only", direct: 4 * time.Second, inject: func(s *scene, st api.Status) {
			h := s.replica(st)
			s.must(h.ReadOnly(lab.MySQLDisk))
			s.wait(8 * time.Second)
			s.must(h.PowerOff())
		}},
		{name: "data disk of the primary hangs", moves: moved, direct: 10 * time.Second, vip: 10 * time.Second, inject: func(s *scene, st api.Status) {
			h := s.host(st.Primary)
			at := time.Now()
			s.must(h.Freeze(lab.MySQLDisk))
			defer func() { _ = h.Thaw(lab.MySQLDisk) }()
			s.takenOver(st.Primary, at, 30*time.Second)
			s.wait(2 * time.Second)
		}},
		{name: "data disk of the primary slow", moves: maybe, inject: func(s *scene, st api.Status) {
			s.slow(s.host(st.Primary), lab.MySQLDisk, 300*time.Millisecond, 100*time.Millisecond, 12*time.Second)
		}},
		{name: "data disk of a replica hangs for 6 s", direct: 4 * time.Second, vip: 4 * time.Second, inject: func(s *scene, st api.Status) {
			h := s.replica(st)
			s.must(h.Freeze(lab.MySQLDisk))
			s.wait(6 * time.Second)
			s.must(h.Thaw(lab.MySQLDisk))
		}},
		{name: "disk of the primary's agent full", direct: 2 * time.Second, vip: 2 * time.Second, inject: func(s *scene, st api.Status) {
			h := s.host(st.Primary)
			s.must(h.Fill(lab.AgentDisk))
			s.wait(10 * time.Second)
			s.must(h.Free(lab.AgentDisk))
		}},
		{name: "disk of the coordinator's agent full, and the primary dies", moves: moved, direct: 5 * time.Second, vip: 5 * time.Second, inject: func(s *scene, st api.Status) {
			h := s.host(st.Coordinator)
			s.must(h.Fill(lab.AgentDisk))
			s.wait(2 * time.Second)
			at := time.Now()
			s.kill(st.Primary, lab.Mysqld)
			s.takenOver(st.Primary, at, 20*time.Second)
			s.must(h.Free(lab.AgentDisk))
		}},
		{name: "disk of the coordinator's agent hangs for 12 s", direct: 2 * time.Second, vip: 2 * time.Second, recovery: 30 * time.Second, inject: func(s *scene, st api.Status) {
			h := s.host(st.Coordinator)
			s.must(h.Freeze(lab.AgentDisk))
			s.wait(12 * time.Second)
			now, _ := s.Status(s.Context())
			s.seen("coordinator %s, then %s", st.Coordinator, now.Coordinator)
			s.must(h.Thaw(lab.AgentDisk))
		}},
		{name: "disk of the primary's agent hangs for 12 s", moves: maybe, direct: 8 * time.Second, recovery: 30 * time.Second, inject: func(s *scene, st api.Status) {
			h := s.host(st.Primary)
			s.must(h.Freeze(lab.AgentDisk))
			s.wait(12 * time.Second)
			s.must(h.Thaw(lab.AgentDisk))
		}},
		{name: "connection storm on the primary", quick: true, direct: 2 * time.Second, inject: func(s *scene, st api.Status) {
			s.storm(st.Primary, 12*time.Second)
		}},
		{name: "connection storm on the primary, and it dies", moves: moved, direct: 5 * time.Second, inject: func(s *scene, st api.Status) {
			s.storm(st.Primary, 3*time.Second)
			at := time.Now()
			s.kill(st.Primary, lab.Mysqld)
			s.takenOver(st.Primary, at, 20*time.Second)
		}},
		{name: "agent of the primary has 5 % of a processor", direct: 2 * time.Second, vip: 2 * time.Second, inject: func(s *scene, st api.Status) {
			s.starve(12*time.Second, s.host(st.Primary))
		}},
		{name: "all agents have 5 % of a processor", direct: 2 * time.Second, vip: 2 * time.Second, inject: func(s *scene, _ api.Status) {
			s.starve(12*time.Second, s.Hosts...)
		}},
		{name: "the agents' logs are not read, and the primary dies", moves: moved, direct: 5 * time.Second, vip: 5 * time.Second, inject: func(s *scene, st api.Status) {
			for _, h := range s.Hosts {
				s.must(h.Mute())
				defer func() { _ = h.Unmute() }()
			}
			at := time.Now()
			s.kill(st.Primary, lab.Mysqld)
			s.takenOver(st.Primary, at, 20*time.Second)
			s.wait(8 * time.Second)
		}},
	}
}

// slow freezes a disk repeatedly.
func (s *scene) slow(h *lab.Host, disk string, hang, work, long time.Duration) {
	s.Helper()
	for began := time.Now(); time.Since(began) < long; {
		s.must(h.Freeze(disk))
		s.wait(hang)
		s.must(h.Thaw(disk))
		s.wait(work)
	}
}

// starve lets the agents of some hosts run for 5 of each 100 ms.
func (s *scene) starve(long time.Duration, hosts ...*lab.Host) {
	s.Helper()
	for _, h := range hosts {
		end, err := h.Starve(lab.Agent, 5*time.Millisecond, 100*time.Millisecond)
		s.must(err)
		defer func() { s.must(end()) }()
	}
	s.wait(long)
}

// storm holds all of a server's connections for a while, including those that become free.
func (s *scene) storm(host string, long time.Duration) {
	s.Helper()
	h := s.host(host)
	db, err := sql.Open("mysql", s.DSN(s.Clients[0].Name, h.Addr, 2*time.Second))
	s.must(err)
	defer db.Close()
	ctx, cancel := context.WithTimeout(s.Context(), long)
	defer cancel()
	held := 0
	for ctx.Err() == nil {
		c, err := db.Conn(ctx)
		if err == nil {
			held++
			defer c.Close()
			continue
		}
		if held < 10 {
			s.Fatalf("only %d connections: %v", held, err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(20 * time.Millisecond):
		}
	}
	s.seen("%s", fmt.Sprintf("%d connections were accepted", held))
}
