package schedule

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"ha/mysqlctl/gtid"
)

// world is a cluster with one backup store, in simulated time.
type world struct {
	*rand.Rand
	now     time.Time
	plan    Plan
	keep    time.Duration
	clock   time.Duration // clock error of the host that takes backups
	history []time.Time   // when each transaction was committed
	copies  []taken
	last    time.Time
	count   int
}

type taken struct {
	Backup
	holds int // transactions
}

// holds returns the first n transactions. The primary changes after each thousand.
func holds(n int) gtid.Set {
	var set gtid.Set
	for epoch := 0; n > 0; epoch++ {
		set = set.Union(gtid.MustParse(fmt.Sprintf("00000000-0000-0000-0000-%012d:1-%d", epoch, min(n, 1000))))
		n -= 1000
	}
	return set
}

func (w *world) local() time.Time { return w.now.Add(w.clock) }

// pass advances time while the cluster takes writes.
func (w *world) pass(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(10 * time.Minute) {
		for range w.IntN(4) {
			w.history = append(w.history, w.now)
		}
	}
}

// backup takes a backup, if one is due, from a slightly lagging replica.
func (w *world) backup() {
	if w.local().Before(w.plan.Next(w.last)) {
		return
	}
	w.last, w.count = w.local(), w.count+1
	n := len(w.history) - w.IntN(min(len(w.history), 5))
	w.pass(time.Duration(w.IntN(90)) * time.Minute)
	w.copies = append(w.copies, taken{Backup{fmt.Sprint(w.count), holds(n), w.local()}, n})
}

func (w *world) prune(t *testing.T) {
	var all []Backup
	for _, c := range w.copies {
		all = append(all, c.Backup)
	}
	old := map[string]bool{}
	for _, c := range Expired(all, w.local(), w.keep) {
		old[c.Name] = true
	}
	var kept []taken
	for _, c := range w.copies {
		if !old[c.Name] {
			kept = append(kept, c)
		}
	}
	if len(w.copies) > 0 && len(kept) == 0 {
		t.Fatalf("%s: no backup is left", w.now)
	}
	w.copies = kept
}

// restorable reports whether a backup precedes a point in time.
func (w *world) restorable(at time.Time) bool {
	for _, c := range w.copies {
		if c.holds == 0 || !w.history[c.holds-1].After(at) {
			return true
		}
	}
	return false
}

// Over two months with outages, slow backups and wrong clocks, every point in the retention
// window stays restorable and the retained data does not grow.
func TestMonths(t *testing.T) {
	for seed := range uint64(8) {
		r := rand.New(rand.NewPCG(seed, 1))
		expression := []string{"@daily", "@every 6h", "0 3 * * 1,4", "@every 2d"}[r.IntN(4)]
		plan, err := ParsePlan(expression)
		if err != nil {
			t.Fatal(err)
		}
		begin := time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)
		w := &world{Rand: r, now: begin, plan: plan, keep: time.Duration(2+r.IntN(13)) * Day,
			clock: time.Duration(r.IntN(7200)-3600) * time.Second, history: []time.Time{begin}}
		mostDown := 0 * Day
		var first time.Time
		for w.now.Before(begin.Add(60 * Day)) {
			w.pass(time.Duration(10+r.IntN(60)) * time.Minute)
			if r.IntN(300) == 0 { // the host is down
				down := time.Duration(r.IntN(72)) * time.Hour
				mostDown = max(mostDown, down)
				w.pass(down)
			}
			w.backup()
			w.prune(t)
			if first.IsZero() {
				first = w.now
			}
			for range 5 {
				at := w.now.Add(-time.Duration(r.Int64N(int64(w.keep))))
				if !at.Before(first) && !w.restorable(at) {
					t.Fatalf("seed %d, %s: %s cannot be restored", seed, w.now, at)
				}
			}
			longest := 4*Day + mostDown // between two backups
			if oldest := w.now.Sub(w.copies[0].At.Add(-w.clock)); oldest > w.keep+2*longest {
				t.Fatalf("seed %d, %s: a backup is kept for %s", seed, w.now, oldest)
			}
		}
		if w.count < 8 {
			t.Errorf("seed %d: %d backups with %s", seed, w.count, expression)
		}
	}
}

// An older backup may carry a later timestamp.
func TestOldGoesByContents(t *testing.T) {
	now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	copies := []Backup{{"a", holds(10), now.Add(-3 * Day)}, {"b", holds(20), now.Add(-20 * Day)}, {"c", holds(30), now.Add(-Day)}}
	if old := Expired(copies, now, 7*Day); len(old) != 0 {
		t.Errorf("b cannot be older than a, and %v go", old)
	}
	if old := Expired(copies, now, 2*Day); len(old) != 1 || old[0].Name != "a" {
		t.Errorf("b is the newest before that time, and %v go", old)
	}
	if old := Expired(copies, now.Add(100*Day), 2*Day); len(old) != 2 {
		t.Errorf("c alone is needed, and %v go", old)
	}
}
