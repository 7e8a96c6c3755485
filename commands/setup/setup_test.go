package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"ha/api"
	"ha/api/routing"
	"ha/backup"
	"ha/commands/takeover"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/wire"
)

const testSecret = "the secret of the test cluster"

// tree is a host that consists of files and a table of units. lab/packages has the tests with systemd and real servers.
type tree struct {
	*Host
	t     *testing.T
	units map[string]unit
}

type layout struct{ program, myCnf, units string }

var debian = layout{"/usr/sbin/mariadbd", "/etc/mysql/my.cnf", "mariadb.socket mariadb.service"}

func newTree(t *testing.T, l layout) *tree {
	root, err := os.MkdirTemp("", "setup") // short enough for a socket
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(root) })
	must(t, os.Chmod(root, 0o755))
	h := &tree{t: t, units: map[string]unit{}}
	h.Host = &Host{root: root, systemctl: h.control, progress: func(string) {}, note: func(string) {},
		rebuilds: func(context.Context, string, []string) (api.Rebuilds, error) { return api.Rebuilds{}, nil },
		check:    func(context.Context, config.Config, bool) []api.Finding { return nil },
		status: func(_ context.Context, secret string, _ []string) (api.Status, error) {
			if secret != testSecret {
				return api.Status{}, wire.ErrWrongSecret
			}
			return api.Status{Cluster: "c1", Nodes: []api.NodeStatus{{ID: "a", Address: "127.0.0.2:8801"}}}, nil
		}}
	h.write(l.program, "#!/bin/sh\necho 'datadir    "+root+"/my data/'; echo 'port   3307'")
	must(t, os.Chmod(h.path(l.program), 0o755))
	h.write(l.myCnf, "")
	h.write("/my data/mysql/user.frm", "")
	for name := range strings.FieldsSeq(l.units) {
		h.units[name] = unit{enabled: "enabled"}
	}
	return h
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (h *tree) write(name, text string) {
	must(h.t, errors.Join(os.MkdirAll(filepath.Dir(h.path(name)), 0o755), os.WriteFile(h.path(name), []byte(text), 0o600)))
}

func (h *tree) control(_ context.Context, args ...string) (string, error) {
	for _, name := range args[1:] {
		u := h.units[name]
		switch args[0] {
		case "is-enabled":
			return cmp.Or(u.enabled, "disabled"), nil
		case "is-active":
			return cmp.Or(u.active, "inactive"), nil
		case "disable":
			u = unit{}
		case "enable":
			u.enabled = "enabled"
		case "start":
			u.active = "active"
		}
		h.units[name] = u
	}
	return "", nil
}

// request builds a request from words such as "join witness".
func (h *tree) request(text string) Request {
	has := func(word string) bool { return slices.Contains(strings.Fields(text), word) }
	r := Request{Listen: "127.0.0.1", Witness: has("witness"), Router: has("router"), Ask: func(string) (string, error) {
		if has("typo") {
			return testSecret + "x", nil
		}
		return testSecret, nil
	}}
	if has("join") {
		r.Join = []string{"127.0.0.2"}
	}
	if has("restore") {
		r.Restore = &Restore{What: "store", Choose: func(context.Context, config.Config) (string, error) { return "backup", nil },
			Run: func(_ context.Context, c config.Config) error {
				if fsutil.Exists(c.MySQL.DataDir) {
					return errors.New("not empty")
				}
				h.write("/my data/shop/t.ibd", "")
				h.write("/my data/"+backup.RestoredFile, "")
				return nil
			}}
	}
	return r
}

// Each run is interrupted after one step, and the next run plans exactly the remaining ones.
func TestEachStepIsDoneOnce(t *testing.T) {
	for name, c := range map[string]struct {
		layout
		request string
		steps   int
	}{
		"Debian":           {debian, "", 5},
		"Ubuntu":           {layout{"/usr/sbin/mysqld", "/etc/mysql/my.cnf", "mysql.service"}, "join", 4},
		"Red Hat, MySQL":   {layout{"/usr/libexec/mysqld", "/etc/my.cnf", "mysqld.service"}, "join", 4},
		"Red Hat, MariaDB": {layout{"/usr/libexec/mariadbd", "/etc/my.cnf", ""}, "", 3},
		"witness":          {debian, "join witness", 3},
		"restore":          {debian, "restore", 7},
	} {
		t.Run(name, func(t *testing.T) {
			h := newTree(t, c.layout)
			r := h.request(c.request)
			for left := c.steps; left >= 0; left-- {
				p, err := h.Plan(t.Context(), r)
				must(t, err)
				if len(p.Steps) != left || p.Refusal != nil || h.units[agentUnit].inUse() != (left == 0) {
					t.Fatalf("want %d steps, with the agent last: %+v", left, p)
				}
				if left > 0 {
					must(t, p.Steps[0].do(t.Context()))
				}
			}
			cfg, err := config.Load(h.path(configFile))
			must(t, errors.Join(err, cfg.ReadSecret()))
			if joins := len(r.Join) > 0; cfg.Witness != r.Witness || (cfg.Secret == testSecret) != joins || cfg.OnlyJoins() != joins {
				t.Errorf("%+v", cfg)
			}
			if m := cfg.MySQL; !r.Witness && (m.Mysqld != h.path(c.program) || m.DefaultsFile != h.path(c.myCnf) || m.DataDir != h.path("/my data") || m.Port != 3307) {
				t.Errorf("%+v", m)
			}
		})
	}
}

func TestRefusalsLeaveTheServerAlone(t *testing.T) {
	for name, c := range map[string]struct {
		request, file, want string
		configured          bool
		unit                unit
	}{
		"data":                    {file: "/my data/shop/t.ibd", want: "ha takeover"},
		"data, joining":           {request: "join", file: "/my data/shop/t.ibd", want: "ha takeover"},
		"a database called ha":    {request: "join", file: "/my data/ha/t.ibd", want: "ha takeover"},
		"a replica":               {file: "/my data/master.info", want: "ha takeover"},
		"data, restoring":         {request: "restore", file: "/my data/shop/t.ibd", want: "never replaces"},
		"another cluster's data":  {request: "join", file: "/my data/ha.cluster", want: "data of cluster x"},
		"data elsewhere":          {unit: unit{"mysqld.service", "enabled", "active"}, want: "another data directory"},
		"no unit":                 {unit: unit{name: agentUnit, enabled: "not-found"}, want: "not installed"},
		"wrong secret":            {request: "join typo", want: "another secret"},
		"witness alone":           {request: "witness", want: "--join"},
		"restore and join":        {request: "restore join", want: "cannot be combined"},
		"secret for a router":     {request: "join router", want: "ha router credential"},
		"unfinished restore":      {file: "/var/lib/ha/" + restoreFile, want: "has not finished"},
		"lost configuration":      {file: "/var/lib/ha/peers.json", want: "is missing"},
		"configured without join": {request: "join", configured: true, file: "/var/lib/ha/raft.db", want: "has no join"},
		"its own secret":          {request: "join", configured: true, want: "another secret"},
		"member elsewhere":        {request: "join", configured: true, file: "/var/lib/ha/peers.json", want: "not a member"},
		"restore on a member":     {request: "restore", configured: true, file: "/var/lib/ha/peers.json", want: "never replaces"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newTree(t, debian)
			if c.configured {
				p, err := h.Plan(t.Context(), h.request(""))
				must(t, err)
				must(t, errors.Join(p.Steps[0].do(t.Context()), p.Steps[1].do(t.Context())))
			}
			h.write(cmp.Or(c.file, "/unused"), "x")
			h.units[c.unit.name] = c.unit
			units := fmt.Sprint(h.units)
			p, err := h.Plan(t.Context(), h.request(c.request))
			if err == nil && p.Refusal != nil {
				_, err = p.Run(t.Context())
			}
			if e, ok := errors.AsType[*coded.Error](err); !ok || !strings.Contains(e.Error()+e.Hint, c.want) {
				t.Fatalf("got %v, want %q", err, c.want)
			}
			if written := fsutil.Exists(h.path(configFile)); fmt.Sprint(h.units) != units || written != (c.configured || c.want == "ha takeover") {
				t.Errorf("units %v, configuration written: %t", h.units, written)
			}
		})
	}
}

func TestOnlyAddress(t *testing.T) {
	for list, want := range map[string]string{"127.0.0.1 fe80::1 2001:db8::1 192.0.2.1": "192.0.2.1", "127.0.0.1": "", "192.0.2.1 192.0.2.2": ""} {
		var all []net.IP
		for text := range strings.FieldsSeq(list) {
			all = append(all, net.ParseIP(text))
		}
		if got, err := onlyAddress(all); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v", list, got, err)
		}
	}
}

func TestLaterJoinIsAppliedOrRefused(t *testing.T) {
	const other = "join = [\"127.0.0.9\"]\n"
	for added, applied := range map[string]bool{"": true, other: true, "# edited\n": false, other + "# edited\n": false} {
		h := newTree(t, debian)
		h.write("/my data/shop/t.ibd", "")
		h.write(secretFile, testSecret)
		run := func(request string) (string, error) {
			p, err := h.Plan(t.Context(), h.request(request))
			if err == nil {
				_, _ = p.Run(t.Context()) // it refers to ha takeover
			}
			text, _ := os.ReadFile(h.path(configFile))
			return string(text), err
		}
		text, err := run("")
		must(t, err)
		h.write(configFile, strings.Replace(text, "\n[mysql]", added+"\n[mysql]", 1))
		if text, err = run("join"); (err == nil) != applied || strings.Contains(text, "127.0.0.2") != applied {
			t.Errorf("with %q: %v\n%s", added, err, text)
		}
	}
}

func TestRefusedJoinBlocksTakeover(t *testing.T) {
	h := newTree(t, debian)
	h.write("/my data/shop/t.ibd", "")
	run := func(request string, blocks bool) {
		t.Helper()
		if p, err := h.Plan(t.Context(), h.request(request)); err == nil {
			_, _ = p.Run(t.Context()) // it refers to ha takeover
		}
		must(t, h.RecordJoin(t.Context(), h.request(request)))
		if err := takeover.CheckJoinRequest(&config.Config{}, h.path(configFile)); (err != nil) != blocks {
			t.Errorf("after %q: %v", request, err)
		}
	}
	run("", false)
	run("join router", false)
	run("join", true) // the first run has made another secret
	run("", true)
	must(t, takeover.CheckJoinRequest(&config.Config{Join: []string{"edited"}}, h.path(configFile)))
	must(t, os.Remove(h.path(secretFile)))
	run("join", false)
}

func TestNewAddress(t *testing.T) {
	for edit, moves := range map[string]bool{"": true, "# edited\n": false} {
		h := newTree(t, debian)
		run := func(listen string) (steps int, text string, err error) {
			p, err := h.Plan(t.Context(), Request{Listen: listen})
			if err == nil {
				for _, s := range p.Steps {
					must(t, s.do(t.Context()))
				}
				steps = len(p.Steps)
			}
			file, _ := os.ReadFile(h.path(configFile))
			return steps, string(file), err
		}
		_, text, err := run("127.0.0.1")
		must(t, err)
		h.write(configFile, text+edit)
		h.write("/var/lib/ha/peers.json", "")
		if _, text, err = run("127.0.0.7"); (err == nil) != moves || strings.Contains(text, "127.0.0.7") != moves {
			t.Errorf("with %q: %v\n%s", edit, err, text)
		}
		if steps, _, _ := run("127.0.0.7"); steps != 0 {
			t.Errorf("with %q: %d steps are repeated", edit, steps)
		}
	}
}

// Only the node's new address is awaited, without which the advice would fail.
func TestStoppedServerIsNotAwaited(t *testing.T) {
	const oldAddress, newAddress = "10.0.0.2:8801", "10.0.0.22:8801"
	h := newTree(t, debian)
	self, polls := api.NodeStatus{Name: "n1", Agent: "up", Address: oldAddress}, 0
	h.status = func(context.Context, string, []string) (api.Status, error) {
		polls++
		if polls == 3 {
			self.Address = newAddress
		}
		return api.Status{Nodes: []api.NodeStatus{self}, Issues: []api.Issue{{Node: "n1", Code: coded.CodeKeptDown}}}, nil
	}
	synctest.Test(t, func(t *testing.T) {
		n := &node{Host: h.Host}
		n.cfg.Advertise = newAddress
		if text, err := n.awaitMember(t.Context()); !strings.Contains(text, "ha mysqld start n1") || self.Address != newAddress {
			t.Errorf("%q at %s, %v", text, self.Address, err)
		}
	})
}

func TestWithAgents(t *testing.T) {
	for file, want := range map[string]string{
		"HA_ROUTER_AGENT=b\nX=1\n":    "HA_ROUTER_AGENT=b\nX=1\n",
		"X=1\nHA_ROUTER_AGENT='a, c'": "HA_ROUTER_AGENT=a,b,c\nX=1\n",
	} {
		if got := withAgents(file, []string{"b"}); got != want {
			t.Errorf("%q: got %q", file, got)
		}
	}
}

func TestMemberJoinsUnreachableHost(t *testing.T) {
	for peers, succeeds := range map[string]bool{`["127.0.0.1:8801"]`: false, `["127.0.0.1:8801", "127.0.0.2:8801"]`: true} {
		h := newTree(t, debian)
		p, err := h.Plan(t.Context(), h.request(""))
		must(t, err)
		must(t, errors.Join(p.Steps[0].do(t.Context()), p.Steps[1].do(t.Context())))
		h.write("/var/lib/ha/peers.json", peers)
		h.status = func(context.Context, string, []string) (api.Status, error) {
			return api.Status{}, os.ErrDeadlineExceeded
		}
		if _, err := h.Plan(t.Context(), h.request("join")); (err == nil) != succeeds {
			t.Errorf("with the peers %s: %v", peers, err)
		}
	}
}

func TestRouterCluster(t *testing.T) {
	h := newTree(t, debian)
	for own, refused := range map[string]bool{"": false, "new": false, "lost": false, "other": true} {
		h.write(routerState, fmt.Sprintf(`{"cluster": {"id": %q}}`, own))
		err := h.checkRouterCluster(func() routing.Cluster { return routing.Cluster{ID: "new", Replaces: []string{"lost"}} })
		if (err != nil) != refused {
			t.Errorf("a router of cluster %q: %v", own, err)
		}
	}
}
