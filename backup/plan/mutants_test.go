package plan_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var runMutants = flag.Int("mutants", 0, "check that each mutant is caught within this number of seeds")

// Each mutant disables one rule of the planner.
var mutants = []struct{ name, file, old, new string }{
	{"a log is replayed past the fork", "walk.go", "step.Within, after = l.limit, after", "after = after"},
	{"a backup from beyond the fork", "walk.go", `k.Damage == "" && l.includes(k.Set)`, `k.Damage == ""`},
	{"a lagging donor has reached the fork", "walk.go", "r.legOf(k, i)", "i"},
	{"a gap is ignored", "walk.go", "!w.have.Contains(log.Before)", "false"},
	{"an idle period needs no proof", "walk.go", " && w.have.Contains(c.Set)", ""},
	{"a range spans an unlogged load", "walk.go", "s.To = earlier(s.To, load.From)", ""},
	{"an undone time is restored", "walk.go", "end = earlier(end, b.RestoredTo)", ""},
	{"an unlogged load is ignored", "restore.go", "load != nil && !req.NoLogs", "false"},
	{"the cluster's record is ignored", "shortfall.go", "w.lacks(l.archived, time.Time{})", "false"},
	{"a fork is no evidence", "shortfall.go", "w.lacks(fork, time.Time{})", "false"},
	{"the first cluster is chosen", "histories.go", "case 1:", "case 1, 2:"},
	{"any backup claims an unlabelled archive", "histories.go", "len(k.Line) == 0 && within(begin", "within(begin"},
	{"an archive begins beyond the fork", "ranges.go", "end = end.Intersect(l.limit)", ""},
	{"foreign objects expire", "retention.go", "return !own.Owns(b.Cluster)", "return false"},
	{"other histories need nothing", "retention.go", "b != own && b.seen.Before(since)", "b != own"},
	{"the record of a load expires", "retention.go", "slices.ContainsFunc(users,", "slices.ContainsFunc(kept,"},
	{"a former history never expires", "retention.go", "!outlived ||", "true || !outlived ||"},
	{"clock: a setback is ignored", "restore.go", "req.Until.Time); d != nil", "req.Until.Time); false"},
	{"clock: it was ahead only briefly", "doubts.go", "d.From = earlier(kept[began-1].To, next.From)", ""},
	{"clock: it was behind only briefly", "doubts.go", "d.To = t.passes(ended, high)", ""},
	{"clock: no backup settles a doubt", "doubts.go", "return k.Copied.Before(d.ahead) &&", "return false &&"},
	{"clock: any backup settles a doubt", "doubts.go", " && within(d.before.Last, k.Set)", ""},
	{"clock: a backup's date is trusted", "doubts.go", "return archive.Span{To: d.To}", ""},
	{"clock: the reader's is ignored", "timeline.go", "t.addReading(ownClock, now, seen)", ""},
	{"clock: a future commit is reached", "walk.go", "w.times.reachOf(log)", "log.Last"},
	{"clock: a future idle period is reached", "walk.go", " && !Future(earlier(c.Until, l.left), w.times.end)", ""},
	{"clock: doubts are listed", "ranges.go", "times.certain(from.Backup, s)...", "s"},
	{"clock: a future backup never expires", "redate.go", "return ahead(k) ||", "return"},
	{"clock: a backdated backup is old", "redate.go", "Future(older.Stored, k.Stored)", "false"},
	{"clock: a future log never expires", "redate.go", "out[i].Last = next", "_, _ = i, next"},
}

// Without -mutants, this only checks that each mutant still applies.
//
//ha:run none=test
//ha:run none=release idle -mutants=5000
func TestMutants(t *testing.T) {
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			text, err := os.ReadFile(m.file)
			if n := strings.Count(string(text), m.old); err != nil || n != 1 {
				t.Fatalf("%s has %q %d times: %v", m.file, m.old, n, err)
			}
			if *runMutants == 0 {
				return
			}
			patched, overlay := filepath.Join(t.TempDir(), m.file), filepath.Join(t.TempDir(), "overlay.json")
			list, err := json.Marshal(map[string]any{"Replace": map[string]string{m.file: patched}})
			err = errors.Join(err, os.WriteFile(overlay, list, 0o600), os.WriteFile(patched, []byte(strings.Replace(string(text), m.old, m.new, 1)), 0o600))
			if err != nil {
				t.Fatal(err)
			}
			model := "TestModel$"
			if strings.HasPrefix(m.name, "clock:") {
				model = "TestModelOfClocks"
			}
			args := []string{"test", "-overlay", overlay, "-vet=off", "-failfast", "-run", model, ".", "-args", fmt.Sprint("-model.runs=", *runMutants)}
			out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput()
			caught := regexp.MustCompile(`-model\.seed=.*`).Find(out)
			if caught == nil {
				t.Fatalf("not caught within %d seeds: %v\n%s", *runMutants, err, out)
			}
			t.Logf("%s", caught)
		})
	}
}
