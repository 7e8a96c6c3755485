package e2e

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
)

// A server that cannot acquire a required address stays read-only, and another one is promoted.
func TestRequiredAddress(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("NOT TESTED: the commands of this test need bash")
	}
	l := newLAN(t, "n1", "n2", "n3")
	r := newRouter(l)
	for _, name := range []string{"n1", "n2", "n3"} {
		l.must(l.hosts[name].AddAddress("lo", routed+"/32"))
		l.start(name, data("[[address]]\nrequired = true\nretries = 0\ncommand = "+asks("take", "ok")+"\n"))
	}
	polltest.Eventually(t, 3*time.Minute, "healthy", func() bool {
		out, code := l.ask("status")
		return code == coded.ExitOK && strings.Count(out, " running ") == 3
	})
	l.prepare()
	rows := l.writes(routed, 0)
	polltest.Eventually(t, 30*time.Second, "rows", func() bool { return rows.count() > 100 })

	r.mu.Lock()
	r.only = l.hosts["n3"].Addr // n2 is the first choice
	r.mu.Unlock()
	began, before := time.Now(), rows.count()
	l.killMysqld("n1")
	polltest.Eventually(t, time.Minute, "rows again", func() bool { return rows.count() > before+100 })
	if p := l.primary(); p != "n3" || !r.leadsTo("n3") {
		t.Errorf("%s is the primary", p)
	}
	t.Logf("clients waited %s", rows.waited(began).Round(time.Millisecond))
	if out, _ := l.ask("events"); !strings.Contains(out, "n2 could not be promoted") {
		t.Errorf("events:\n%s", out)
	}
}
