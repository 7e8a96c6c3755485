package lab_test

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/lab"
)

//ha:file mysql=release alone -all

// hostFailures names the faults that are repeated without DNS.
var hostFailures = []string{
	"mysqld of the primary killed",
	"agent of the primary killed for good",
	"agents of all killed at once",
	"mysqld of the primary frozen",
	"host of the primary frozen",
	"host of the primary loses power",
	"host of a replica loses power",
	"all hosts lose power",
	"primary cut off together with clients",
	"the coordinator cut off",
}

// useNames makes the labs of a test advertise names. edit changes their other options.
func useNames(t *testing.T, edit func(*lab.Options)) {
	t.Helper()
	if !*all {
		t.Skip("make suite NAME=dns runs it")
	}
	useLab(t, func(o *lab.Options) { o.Names = true; edit(o) })
}

func skipNameResolve(o *lab.Options) { o.MysqldOptions = []string{"--skip-name-resolve"} }

// Each host failure keeps its usual time limits, and the cluster recovers completely, while DNS stays silent.
func TestDNSSilent(t *testing.T) {
	useNames(t, skipNameResolve)
	faults := slices.Concat(groups["Process"], groups["Network"])
	for _, name := range hostFailures {
		t.Run(name, func(t *testing.T) {
			f := faults[slices.IndexFunc(faults, func(f fault) bool { return f.name == name })]
			inject := f.inject
			f.inject = func(s *scene, st api.Status) {
				s.DNS.Silent.Store(true)
				s.routed() // the first time, with a router that has never had an answer from DNS
				inject(s, st)
			}
			runFault(t, "DNS", f)
			if shared != nil {
				s := &scene{T: t, Scene: current}
				s.routed()
				s.noneKilledUnsealed()
			}
		})
	}
}

// By default, the new primary looks up the name of each replica and router before it answers.
func TestDNSReverseLookups(t *testing.T) {
	useNames(t, func(*lab.Options) {})
	runFault(t, "DNS", fault{name: t.Name(), moves: moved, direct: 8 * time.Second, inject: func(s *scene, st api.Status) {
		s.routed()
		s.wait(15 * time.Second) // until the ackers have logged in to each other
		s.DNS.Silent.Store(true)
		defer s.DNS.Silent.Store(false) // the writers' timeouts are too short for a restarted server's lookups
		at := time.Now()
		s.must(s.host(st.Primary).PowerOff())
		next := s.takenOver(st.Primary, at, 20*time.Second).Server
		if codes := s.codes(); strings.Contains(codes, "HA-ASYNC") {
			s.Errorf("the other replica has not reached %s in time: %s", next, codes)
		}
		s.routed()
		s.noneKilledUnsealed()
	}})
}

func TestDNSChanges(t *testing.T) {
	useNames(t, skipNameResolve)
	for _, f := range []fault{
		{name: "a channel has the name of its source", direct: 3 * time.Second, inject: func(s *scene, st api.Status) {
			r := s.replica(st).Name
			thaw := s.freeze(r, lab.Agent)
			s.exec(r, "STOP REPLICA", "CHANGE REPLICATION SOURCE TO SOURCE_HOST='"+st.Primary+lab.Domain+"'", "START REPLICA")
			s.wait(300 * time.Millisecond)
			thaw()
			s.connectsTo(r, s.host(st.Primary).Addr)
		}},
		{name: "the primary gets another address", direct: 15 * time.Second, inject: func(s *scene, st api.Status) {
			h := s.host(st.Primary)
			second := h.Addr + "0"
			s.must(h.Start("ip", "address", "add", second+"/24", "dev", "eth0"))
			s.DNS.Set(h.Name, second)
			s.wait(12 * time.Second)
			for _, r := range replicas(st) {
				s.connectsTo(r, h.Addr) // a working connection stays
				s.must(h.Start("iptables", "-w", "-A", "INPUT", "-s", s.host(r).Addr, "-d", h.Addr, "-p", "tcp", "--dport", "3306", "-j", "DROP"))
				s.connectsTo(r, second)
			}
		}},
		{name: "all hosts return at other addresses", moves: maybe, recovery: time.Minute, inject: func(s *scene, _ api.Status) {
			s.routed()
			for _, h := range s.Hosts {
				s.must(h.PowerOff())
			}
			s.Stop()
			a, b, c := s.Hosts[0], s.Hosts[1], s.Hosts[2]
			a.Addr, b.Addr, c.Addr = b.Addr, c.Addr, a.Addr
			for _, h := range s.Hosts {
				s.DNS.Set(h.Name, h.Addr)
				s.must(h.On())
			}
			_, err := s.AwaitHealthy(s.Context(), 2*time.Minute)
			s.must(err)
			s.must(s.Resume(context.WithoutCancel(s.Context())))
			s.routed()
		}},
	} {
		t.Run(f.name, func(t *testing.T) { runFault(t, "DNS", f) })
	}
}

// A failover waits for nothing outside the cluster: hooks and address commands hang, DNS is silent, the webhook and the
// bucket are unreachable, the agents' logs are not read, and the disks of the error logs are full.
func TestDNSAndAllOtherServicesFail(t *testing.T) {
	credentials := t.TempDir() + "/credentials"
	if err := os.WriteFile(credentials, []byte("[default]\naws_access_key_id = a\naws_secret_access_key = b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	useNames(t, func(o *lab.Options) {
		skipNameResolve(o)
		o.Config = fmt.Sprintf(`[hooks]
on_promote = %[1]q
on_demote = %[1]q
[[address]]
command = %[1]q
[notify]
command = %[1]q
webhook = "https://webhook%[2]s/"
[archive]
dir = "/run"
[backup]
s3 = "bucket/lab"
endpoint = "https://s3%[2]s"
credentials_file = %[3]q
`, "[ ! -e /run/full ] || sleep 60", lab.Domain, credentials)
	})
	s := newScene(t)
	st, err := s.Status(t.Context())
	s.must(err)
	for _, name := range replicas(st) {
		h := s.host(name)
		s.must(h.Start("sh", "-c", "mkdir /run/full && mount -t tmpfs -o size=64k full /run/full && touch /run/full/log && "+
			"mount --bind /run/full/log "+lab.MySQLDisk+"/mysqld.log && head -c 1M /dev/zero >/run/full/rest"))
		s.eventually(10*time.Second, "a full disk", func() (bool, string) {
			var fs unix.Statfs_t
			return unix.Statfs(h.Path(lab.MySQLDisk+"/mysqld.log"), &fs) == nil && fs.Bavail == 0, ""
		})
		s.kill(name, lab.Mysqld) // it opens that log at its start
		s.wait(time.Second)
		s.connectsTo(name, s.host(st.Primary).Addr)
		s.must(h.Mute())
	}
	_, err = s.AwaitHealthy(t.Context(), time.Minute)
	s.must(err)
	defer func() {
		for _, name := range replicas(st) {
			s.must(s.host(name).Unmute())
		}
		if t.Failed() {
			s.wait(time.Second)
			s.keep()
		}
	}()
	s.DNS.Silent.Store(true)
	s.wait(10 * time.Second) // until lookups hang, and the restarted replicas have caught up
	at := time.Now()
	s.must(s.host(st.Primary).PowerOff())
	t.Log("writes resumed after", s.takenOver(st.Primary, at, 5*time.Second).At.Sub(at))
}

// routed waits for a write through a router, which it starts if there is none.
func (s *scene) routed() {
	s.Helper()
	if len(s.Routers) == 0 {
		_, err := s.AddRouter(s.Context())
		s.must(err)
	}
	db, err := sql.Open("mysql", s.Routers[0].DSN(10*time.Second))
	s.must(err)
	defer db.Close()
	s.eventually(15*time.Second, "a write through the router", func() (bool, string) {
		_, err := db.ExecContext(s.Context(), "DELETE FROM load_rows WHERE writer < 0")
		return err == nil, fmt.Sprint(err)
	})
}

// connectsTo waits until a replica receives from the given source host.
func (s *scene) connectsTo(replica, want string) {
	s.Helper()
	db := s.root(replica)
	s.eventually(time.Minute, replica+" connects to "+want, func() (bool, string) {
		var host string
		err := db.QueryRowContext(s.Context(), "SELECT HOST FROM performance_schema.replication_connection_configuration").Scan(&host)
		self, _ := s.Self(s.Context(), replica)
		return host == want && self.Report != nil && self.Report.Replica != nil && self.Report.Replica.IORunning, fmt.Sprint(host, err)
	})
}

func (s *scene) noneKilledUnsealed() {
	s.Helper()
	if n := s.count("waiting for the replication I/O thread to stop"); n > 0 {
		s.Errorf("%d log lines about replicas that were killed", n)
	}
}
