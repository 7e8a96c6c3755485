package packages_test

import (
	"flag"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"ha/internal/polltest"
	"ha/lab/hosts"
	"ha/lab/hosts/hoststest"
)

var serverRoot = flag.String("server-root", "", "a root `directory` with systemd and a server package, as scripts/deps.sh systemd makes it")

// site is a network of hosts that have a server package, and ha's package in /root.
type site struct {
	*testing.T
	network *hosts.Network
	deb     string
	booted  map[*host]hosts.Config
}

func newSite(t *testing.T) *site {
	if *serverRoot == "" {
		t.Skip("needs a root directory with a server package: make suite NAME=first-week")
	}
	packages := *built + "/0.0.1"
	if *built == "" {
		packages = build(t, "../..", "0.0.1")
	}
	debs, _ := filepath.Glob(packages + "/*.deb")
	if len(debs) != 1 {
		t.Fatalf("%s has the packages %v", packages, debs)
	}
	return &site{T: t, network: hoststest.NewNetwork(t), deb: debs[0], booted: map[*host]hosts.Config{}}
}

// noPackageLists saves apt from reading them on every host.
const noPackageLists = "rm -f var/lib/apt/lists/*_*"

// noServer keeps a host's server from starting.
const noServer = "rm -f etc/systemd/system/*.wants/{mysql,mariadb}*"

// add boots a new host at 10.0.0.number.
func (s *site) add(name string, number int, changes ...string) *host {
	return s.boot(hosts.Config{Name: name, Addr: fmt.Sprint("10.0.0.", number), Root: *serverRoot, Dir: s.TempDir(),
		Setup: strings.Join(append(changes, hosts.OwnServerUUID, noPackageLists), "\n"), Files: map[string]string{"/root/" + filepath.Base(s.deb): s.deb}})
}

func (s *site) boot(c hosts.Config) *host {
	c.Cgroup = cgroup(s.T)
	h := &host{hoststest.Boot(s.T, s.network, c, commandTimeout)}
	_, err := h.Try(hosts.AwaitSystemd)
	must(s.T, err)
	s.booted[h] = c
	return h
}

// reset kills all processes of a host, and boots it again. Unlike a real power loss, it keeps unsynced data.
func (s *site) reset(h *host) *host {
	h.Stop()
	return s.boot(s.booted[h])
}

// listen opens a port on an endpoint.
func (s *site) listen(e *hosts.Endpoint) (l net.Listener) {
	must(s.T, e.Do(func() (err error) {
		l, err = net.Listen("tcp", e.Addr+":0")
		return err
	}))
	s.Cleanup(func() { _ = l.Close() })
	return l
}

// forward relays a listener's connections to an address of this machine.
func forward(l net.Listener, to string) {
	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", to)
		if err != nil {
			_ = client.Close()
			continue
		}
		go relay(client, server)
		go relay(server, client)
	}
}

// shows waits until a script prints exactly want.
func (h *host) shows(want, script string) {
	h.Helper()
	polltest.Succeeds(h.T, stepTimeout, h.Name+": "+script+" prints "+want, polltest.Described(func() (bool, string) {
		out, _ := h.Try("sleep 0.3; " + script)
		return strings.TrimSpace(out) == want, out
	}))
}

func (h *host) hasMariaDB() bool {
	_, err := h.Try("test -e /usr/sbin/mariadbd")
	return err == nil
}

// passesDoctor excuses only the clock, which is the test machine's.
func (h *host) passesDoctor() {
	h.Helper()
	out, err := h.Try("ha doctor")
	h.Logf("%s# ha doctor (%v)\n%s", h.Name, err, out)
	if out = "\n" + out; err != nil && (strings.Count(out, "\nHA-") != 1 || !strings.Contains(out, "\nHA-CLOCK ")) {
		h.Errorf("%s: ha doctor fails", h.Name)
	}
}
