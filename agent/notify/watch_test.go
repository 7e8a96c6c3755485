package notify

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
)

const after = 10 * time.Second

// begin is when all of these tests begin.
var begin = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// stretch is a period during which some issues exist: "HA-LAG:n2:warning HA-ASYNC::critical".
type stretch struct {
	of     time.Duration
	issues string
}

func issuesOf(text string) (out []api.Issue) {
	for word := range strings.FieldsSeq(text) {
		f := strings.Split(word, ":")
		out = append(out, api.Issue{Code: f[0], Node: f[1], Severity: api.Severity(f[2]), Text: f[0] + " is there"})
	}
	return out
}

// play polls every second and returns the notifications as "SECOND EVENT CODE NODE SEVERITY".
func play(w *Watch, stretches []stretch) (delivered []string) {
	now, b := begin, Outbox{}
	b.open(now, []string{"way"})
	for _, s := range stretches {
		for end := now.Add(s.of); now.Before(end); now = now.Add(time.Second) {
			w.Poll(now, issuesOf(s.issues), &b)
			was := b.Last
			w.Queue(now, &b, "n1")
			for _, l := range b.Waiting {
				if l.Number > was {
					delivered = append(delivered, strings.Join(strings.Fields(fmt.Sprintf("%.0f %s %s %s %s", now.Sub(begin).Seconds(), l.Event, l.Code, l.Node, l.Severity)), " "))
				}
			}
			b.finish("way", b.Last)
			b.forget(now)
		}
	}
	return delivered
}

func TestWatch(t *testing.T) {
	const lag, down = "HA-LAG:n2:warning", "HA-MYSQLD-DOWN:n2:warning"
	flap := func(n int, on, off time.Duration) (out []stretch) {
		for range n {
			out = append(out, stretch{on, lag}, stretch{off, ""})
		}
		return out
	}
	for _, c := range []struct {
		name string
		from api.Severity
		what []stretch
		want []string
	}{
		{"for a moment", api.Info, []stretch{{2 * time.Second, lag}, {time.Minute, ""}}, nil},
		{"for long", api.Info, []stretch{{5 * time.Second, ""}, {time.Minute, lag}, {time.Minute, ""}},
			[]string{"15 appeared HA-LAG n2 warning", "75 gone HA-LAG n2 warning"}},
		{"twice for a moment", api.Info, []stretch{{6 * time.Second, lag}, {6 * time.Second, ""}, {6 * time.Second, lag}, {time.Minute, ""}}, nil},
		{"again and again, and mostly there", api.Info, flap(5, 5*time.Second, 2*time.Second), []string{"25 appeared HA-LAG n2 warning"}},
		{"gone for a moment", api.Info, []stretch{{30 * time.Second, lag}, {8 * time.Second, ""}, {30 * time.Second, lag}}, []string{"10 appeared HA-LAG n2 warning"}},
		{"two, the worst first", api.Info, []stretch{{time.Minute, lag + " HA-ASYNC::critical"}, {30 * time.Second, lag}},
			[]string{"10 appeared HA-ASYNC critical", "10 appeared HA-LAG n2 warning", "70 gone HA-ASYNC critical"}},
		{"not severe enough", api.Warning, []stretch{{time.Minute, "HA-PAUSED::info"}}, nil},
		{"it gets worse", api.Warning, []stretch{{time.Minute, down}, {time.Minute, "HA-MYSQLD-DOWN:n2:critical"}, {time.Minute, down}, {time.Minute, ""}},
			[]string{"10 appeared HA-MYSQLD-DOWN n2 warning", "70 appeared HA-MYSQLD-DOWN n2 critical", "190 gone HA-MYSQLD-DOWN n2 critical"}},
		{"it is not severe any more", api.Warning, []stretch{{time.Minute, down}, {time.Minute, "HA-MYSQLD-DOWN:n2:info"}},
			[]string{"10 appeared HA-MYSQLD-DOWN n2 warning", "70 gone HA-MYSQLD-DOWN n2 warning"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := play(&Watch{After: after, From: c.from}, c.what); !slices.Equal(got, c.want) {
				t.Errorf("delivered %q, want %q", got, c.want)
			}
		})
	}
}

// A flapping issue is reported less and less often, and counts as new after a quiet hour.
func TestFlapping(t *testing.T) {
	var what []stretch
	for range 60 {
		what = append(what, stretch{30 * time.Second, "HA-LAG:n2:warning"}, stretch{30 * time.Second, ""})
	}
	delivered := play(&Watch{After: after, From: api.Info}, what)
	if n := len(delivered); n < 2 || n > 6 {
		t.Errorf("delivered %d times in an hour: %q", n, delivered)
	}
	all := play(&Watch{After: after, From: api.Info}, append(what, stretch{2 * time.Hour, ""}, stretch{15 * time.Second, "HA-LAG:n2:warning"}, stretch{15 * time.Second, ""}))
	if n := len(all); n != len(delivered)+3 || all[n-2] != "10810 appeared HA-LAG n2 warning" || all[n-1] != "10825 gone HA-LAG n2 warning" {
		t.Errorf("after a rest: %q", all[len(delivered):])
	}
}

// A site failure causes no flood of messages, and issues that persist are reported later.
func TestRateLimit(t *testing.T) {
	var all []string
	for i := range 50 {
		all = append(all, fmt.Sprintf("HA-NODE-DOWN:n%d:warning", i))
	}
	delivered := play(&Watch{After: after, From: api.Info}, []stretch{{30 * time.Second, strings.Join(all, " ")}, {30 * time.Minute, strings.Join(all[:40], " ")}})
	first := 0
	for _, m := range delivered {
		if strings.HasPrefix(m, "10 ") {
			first++
		}
	}
	if first != burst || len(delivered) > 60 || len(delivered) < 40 {
		t.Errorf("%d at once, %d in all", first, len(delivered))
	}
	for _, name := range all[:40] {
		if node := strings.Split(name, ":")[1]; !strings.Contains(strings.Join(delivered, "\n")+" ", " appeared HA-NODE-DOWN "+node+" ") {
			t.Errorf("%s was not delivered: %q", node, delivered)
		}
	}
}

// A stalled agent has observed nothing during the stall.
func TestWatchAfterStall(t *testing.T) {
	w, b := Watch{After: after, From: api.Info}, Outbox{}
	b.open(begin, []string{"way"})
	for _, at := range []time.Duration{0, time.Second, time.Hour} {
		w.Poll(begin.Add(at), issuesOf("HA-LAG:n2:warning"), &b)
		if w.Queue(begin.Add(at), &b, "n1"); b.Last > 0 {
			t.Errorf("delivered after %s", at)
		}
	}
}

func TestProgressIsQuiet(t *testing.T) {
	working := []api.Progress{{Node: "n2", Codes: []string{"HA-LAG"}}}
	w, b, now := Watch{After: after, From: api.Warning}, Outbox{}, begin
	b.open(now, []string{"way"})
	for _, step := range []struct {
		name, issues string
		progress     []api.Progress
		total        int
	}{
		{"progress sends nothing", "HA-LAG:n2:warning", working, 0},
		{"a stall is reported", "HA-LAG:n2:warning", nil, 1},
		{"more progress does not resolve it", "HA-LAG:n2:warning", working, 1},
		{"its end is reported", "", nil, 2},
		{"another node is reported", "HA-LAG:n3:warning", working, 3},
	} {
		for range 60 {
			now = now.Add(time.Second)
			w.Poll(now, Snapshot{Issues: issuesOf(step.issues), Progress: step.progress}.quieted(&b), &b)
			w.Queue(now, &b, "n1")
		}
		if len(b.Waiting) != step.total {
			t.Fatalf("%s: %+v", step.name, b.Waiting)
		}
	}
}
