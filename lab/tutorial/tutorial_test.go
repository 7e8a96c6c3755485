package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/lab/hosts/hoststest"
	"ha/lab/stage"
)

const (
	stepTimeout = 2 * time.Minute
	// noticed is the longest wait of the client that the page allows. The client starts a
	// program for each row.
	noticed = 3 * time.Second
)

// reader does what the page says.
type reader struct {
	*testing.T
	hosts []*hoststest.Host
	rows  *rows
}

// rows are the numbers that the client on db4 has seen.
type rows struct {
	mu    sync.Mutex
	ids   []int
	times []time.Time
}

func (r *rows) read(from io.Reader) {
	for lines := bufio.NewScanner(from); lines.Scan(); {
		if id, err := strconv.Atoi(lines.Text()); err == nil {
			r.mu.Lock()
			r.ids, r.times = append(r.ids, id), append(r.times, time.Now())
			r.mu.Unlock()
		}
	}
}

func (r *rows) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.ids)
}

// gap is the longest time without a number since then.
func (r *rows) gap(since time.Time) (longest time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, at := range append(slices.Clone(r.times), time.Now()) {
		if at.After(since) {
			longest, since = max(longest, at.Sub(since)), at
		}
	}
	return longest
}

func (r *reader) host(name string) *hoststest.Host {
	r.Helper()
	i := slices.IndexFunc(r.hosts, func(h *hoststest.Host) bool { return h.Name == name })
	if i < 0 {
		r.Fatalf("there is no %s", name)
	}
	return r.hosts[i]
}

// on types commands on a host.
func (r *reader) on(name, commands string) string {
	r.Helper()
	return r.host(name).Exec(commands)
}

// do runs a block of commands on its hosts. Findings of ha doctor and a status that is not ok yet
// are not failures.
func (r *reader) do(s step) {
	r.Helper()
	for _, name := range s.hosts {
		for line := range strings.Lines(s.commands) {
			switch {
			case strings.HasPrefix(line, "while "):
				r.write(name, line)
			case strings.HasPrefix(line, "ha doctor"), strings.HasPrefix(line, "ha status"):
				r.on(name, strings.TrimSpace(line)+" || [ $? = 1 -o $? -ge 4 ]")
			default:
				r.on(name, line)
			}
		}
	}
}

// write has the client's loop run in a terminal of its own.
func (r *reader) write(name, loop string) {
	r.Helper()
	cmd := r.host(name).Shell(r.Context(), "echo $$ >/run/loop\n"+loop)
	out, err := cmd.StdoutPipe()
	if err != nil {
		r.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		r.Fatal(err)
	}
	r.rows = &rows{}
	go r.rows.read(out)
	r.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	r.until("numbers", func() (bool, string) { return r.rows.count() > 10, "" })
}

func (r *reader) until(what string, ok func() (bool, string)) {
	r.Helper()
	polltest.Succeeds(r.T, stepTimeout, what, polltest.Described(ok))
}

// sees waits until the first line of `ha status` on a host has all the wanted fields.
func (r *reader) sees(name string, want []string) {
	r.Helper()
	r.until(strings.Join(want, ", "), func() (bool, string) {
		out, _ := r.host(name).TryWithin(10*time.Second, "ha status")
		first, _, _ := strings.Cut(out, "\n")
		for _, w := range want {
			if !slices.Contains(strings.Split(first, "  "), w) { // epoch and acks are there, too
				return false, out
			}
		}
		if want[0] == "ok" && strings.Contains(out, " down ") { // all that runs is back
			return false, out
		}
		return true, out
	})
}

// newReader boots the hosts until the test ends. agents is how many of them will run an agent.
func newReader(t *testing.T, mysqld string, agents int) *reader {
	t.Helper()
	n, ha := hoststest.NewNetwork(t), filepath.Join(t.TempDir(), "ha")
	hoststest.Must(t, stage.Build(t.Context(), ha, "ha"))
	r := &reader{T: t}
	for i := 1; i <= hostCount; i++ {
		r.hosts = append(r.hosts, hoststest.Boot(t, n, hostConfig(i, ha, mysqld), stepTimeout))
	}
	hoststest.Watch(t, r.hosts[:agents]...)
	return r
}

//ha:run mysql-9=long alone
func TestTutorial(t *testing.T) {
	if testing.Short() || os.Getenv("HA_MYSQLD") == "" {
		t.Skip("needs a mysqld: set HA_MYSQLD (make sets it), and no -short")
	}
	if out, err := exec.CommandContext(t.Context(), os.Getenv("HA_MYSQLD"), "--version").CombinedOutput(); err != nil || !strings.Contains(string(out), "Debian") {
		t.Skipf("NOT TESTED: the page is for Debian's package of MySQL, which has its files elsewhere than %s", out)
	}
	sections, toml := read(t)
	r := newReader(t, os.Getenv("HA_MYSQLD"), hostCount)
	for i, h := range r.hosts {
		text := strings.Replace(toml[min(i, 1)], `listen = "10.0.0.2"`, fmt.Sprintf(`listen = "%s%d"`, network, i+1), 1)
		r.on(h.Name, "cat >/etc/ha/ha.toml <<'END'\n"+text+"END\n")
	}
	for _, s := range sections {
		t.Logf("== %s", s.title)
		began := time.Now()
		if strings.HasPrefix(s.title, "6.") {
			r.addHost(sections[0])
		}
		for _, step := range s.steps {
			if step.commands == "" {
				r.sees("db1", step.says)
				if step.says[0] == "no_quorum" {
					r.checkNoWrites()
				}
				continue
			}
			r.do(step)
			if strings.Contains(step.commands, "keygen") {
				r.hosts[0].CopyTo("/etc/ha/secret", r.hosts[1:]...)
			}
		}
		if r.rows == nil {
			continue
		}
		n := r.rows.count()
		r.until("the numbers go on", func() (bool, string) { return r.rows.count() > n+5, "" })
		gap := r.rows.gap(began)
		t.Logf("== %s: the client waited %s", s.title, gap.Round(time.Millisecond))
		if gap > noticed && !strings.HasPrefix(s.title, "4.") {
			t.Errorf("%s: the client waited %s", s.title, gap)
		}
	}
	r.compare(r.hosts)
	r.on("db4", "ha backup list /var/backups && ha backup verify /var/backups/*/")
}

// addHost runs on db4 the commands that started the other hosts.
func (r *reader) addHost(first section) {
	r.Helper()
	for _, s := range first.steps {
		if strings.Contains(s.commands, "systemctl enable") {
			s.hosts = []string{"db4"}
			r.do(s)
		}
	}
	acks := regexp.MustCompile(`(?m)^db4 +replica .* yes `)
	r.until("db4 acknowledges", func() (bool, string) {
		out, _ := r.hosts[0].TryWithin(10*time.Second, "ha status")
		return acks.MatchString(out), out
	})
}

// checkNoWrites checks that no server accepts a row.
func (r *reader) checkNoWrites() {
	r.Helper()
	n := r.rows.count()
	time.Sleep(3 * time.Second)
	if now := r.rows.count(); now > n {
		r.Errorf("%d rows were taken without a majority", now-n)
	}
}

// compare ends the client and looks for each of its numbers on these hosts.
func (r *reader) compare(hosts []*hoststest.Host) {
	r.Helper()
	r.on("db4", "kill $(cat /run/loop)")
	r.rows.mu.Lock()
	defer r.rows.mu.Unlock()
	r.Logf("%d rows were confirmed", len(r.rows.ids))
	for _, h := range hosts {
		r.until("all rows on "+h.Name, func() (bool, string) {
			out, err := h.TryWithin(10*time.Second, `MYSQL_PWD=app mysql -u app -h 127.0.0.1 -Ne "SELECT id FROM shop.orders" 2>&1`)
			has := map[string]bool{}
			for id := range strings.FieldsSeq(out) {
				has[id] = true
			}
			for _, id := range r.rows.ids {
				if !has[strconv.Itoa(id)] {
					return false, fmt.Sprintf("%d of %d rows, and not %d (%v)", len(has), len(r.rows.ids), id, err)
				}
			}
			return true, ""
		})
	}
}
