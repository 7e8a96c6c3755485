package clocks

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"ha/agent/component"
	"ha/config"
	"ha/raftfsm"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
	keep = 14 * day
)

type cluster struct {
	component.Cluster
	members []raftfsm.Member
}

func (c *cluster) CachedState() raftfsm.State { return raftfsm.State{Members: c.members} }
func (c *cluster) Leader() (id, addr string)  { return "", "" }

// host has a clock that a test can set.
type host struct {
	*Service
	t       *testing.T
	now     reading
	truth   time.Time
	members []*httptest.Server
}

// newHost returns a host whose fellow members' clocks are ahead by the given times.
func newHost(t *testing.T, others ...time.Duration) *host {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	h := &host{t: t, now: reading{start, "first", time.Hour}, truth: start}
	c := &cluster{members: []raftfsm.Member{{ID: "n1"}}}
	env := &component.Env{ID: "n1", Config: &config.Config{DataDir: t.TempDir()}, Cluster: c, Log: slog.New(slog.DiscardHandler)}
	for i, ahead := range others {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", start.Add(ahead).Format(http.TimeFormat))
		}))
		t.Cleanup(server.Close)
		name := fmt.Sprint("n", i+2)
		c.members = append(c.members, raftfsm.Member{ID: raftfsm.NodeID(name), Name: name, Address: server.Listener.Addr().String()})
		env.HTTP, h.members = server.Client(), append(h.members, server)
	}
	h.Service = open(env, func() reading { return h.now })
	h.save(true)
	return h
}

func (h *host) step(d time.Duration) { h.now.Wall = h.now.Wall.Add(d) }
func (h *host) restart()             { h.Service = open(h.env, h.read) }

func (h *host) pass(d time.Duration) {
	h.step(d)
	h.now.Uptime += d
	h.truth = h.truth.Add(d)
}

func (h *host) expect(at time.Time, problem string) {
	h.t.Helper()
	if got := h.ForAge(h.t.Context(), keep); !got.Equal(at) {
		h.t.Errorf("ages are judged at %s, want %s", got, at)
	}
	if got := h.Problems(); (len(got) > 0) != (problem != "") || !strings.Contains(fmt.Sprint(got), problem) {
		h.t.Errorf("the problems are %v, want %q", got, problem)
	}
}

func TestMembersOutvoteOneClock(t *testing.T) {
	h := newHost(t, 0, 0)
	h.expect(h.truth, "")
	h.step(year) // between two comparisons
	h.expect(h.truth, "365 days ahead of n2 and 365 days ahead of n3")
	h.step(-year - time.Hour)
	h.expect(h.now.Wall, "60 minutes behind n2")

	newHost(t, 0, year).expect(h.truth, "")
	newHost(t, 0, -year).expect(h.truth, "")
	newHost(t, -time.Hour).expect(h.truth.Add(-time.Hour), "ahead of n2")
}

func TestMemberThatIsCutOffDeletesNothing(t *testing.T) {
	h := newHost(t, 0)
	h.members[0].Close()
	h.expect(time.Time{}, "")
}

func TestSingleHostDiscountsAStep(t *testing.T) {
	h := newHost(t)
	h.pass(day)
	h.expect(h.truth, "")
	h.step(year)
	h.restart()
	h.expect(h.truth, "365 days forward")
	h.save(false)
	h.pass(keep - day)
	h.restart()
	h.expect(h.truth, "")
	h.pass(2 * day)
	h.expect(h.now.Wall, "")
}

func TestWhatWasDatedBehindKeepsItsAge(t *testing.T) {
	h := newHost(t)
	h.step(-year)
	h.expect(h.now.Wall, "365 days back")
	h.step(year)
	h.expect(h.truth.Add(-year), "")
}

func TestSingleHostBootsIntoTheFuture(t *testing.T) {
	h := newHost(t)
	h.now = reading{h.truth.Add(year), "second", 2 * time.Hour}
	h.restart()
	h.expect(h.truth.Add(2*time.Hour), "")
}

func TestDamagedRecordPostponesDeletion(t *testing.T) {
	h := newHost(t)
	if err := os.WriteFile(h.path(), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	h.restart()
	h.expect(h.truth.Add(-unknownStep), "")
	h.pass(keep + day)
	h.expect(h.truth, "")
}
