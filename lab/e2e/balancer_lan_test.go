package e2e

import (
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
)

// Clients of HAProxy, with the configuration in docs/guides/routing.md, wait two of its checks longer than
// those of a virtual IP at most, whatever becomes of the primary. Readers find a replica.
func TestBalancerBesideVIP(t *testing.T) {
	l := newLAN(t, "n1", "n2", "n3")
	for _, name := range []string{"n1", "n2", "n3"} {
		l.start(name, data("[http]\nlisten = \""+l.hosts[name].Addr+"\"\n[[vip]]\naddress = \""+lanVIP+"\"\n"))
	}
	healthy := func() {
		t.Helper()
		polltest.Eventually(t, 3*time.Minute, "healthy", func() bool {
			out, code := l.ask("status")
			return code == coded.ExitOK && strings.Count(out, " running ") == 3
		})
	}
	healthy()
	l.prepare()
	haproxy(t, "10.77.0", "127.0.0.1")
	byVIP, byProxy, readers := l.writes(lanVIP, 0), l.does(writes, "127.0.0.1:3307", 1_000_000), l.does(reads, "127.0.0.1:3308", 0)
	more := func() {
		t.Helper()
		v, p, r := byVIP.count(), byProxy.count(), readers.count()
		polltest.Eventually(t, 30*time.Second, "100 more of each", func() bool {
			return byVIP.count() > v+100 && byProxy.count() > p+100 && readers.count() > r+100
		})
	}
	more()
	for _, fault := range []struct {
		what string
		do   func(primary string)
		back func(was string)
	}{
		{"its mysqld is killed", l.killMysqld, nil},
		{"a switchover", func(string) {
			if out, code := l.ask("switchover"); code != coded.ExitOK {
				t.Fatalf("switchover: %s", out)
			}
		}, nil},
		{"its host is lost", func(p string) { l.cable(p, false) }, func(p string) { l.cable(p, true) }},
	} {
		was, began := l.primary(), time.Now()
		fault.do(was)
		more()
		vip, proxy := byVIP.waited(began), byProxy.waited(began)
		t.Logf("%s: writers waited %s by HAProxy, %s by the virtual IP; readers by HAProxy %s", fault.what,
			proxy.Round(time.Millisecond), vip.Round(time.Millisecond), readers.waited(began).Round(time.Millisecond))
		if proxy > vip+2*checkEvery {
			t.Errorf("%s: writers of HAProxy waited %s longer", fault.what, proxy-vip)
		}
		if now := l.primary(); now == was {
			t.Fatalf("%s is the primary still", was)
		}
		if fault.back != nil {
			fault.back(was)
		}
		healthy()
	}
	l.hasRows(byVIP, byProxy)
}
