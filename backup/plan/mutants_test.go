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
}

// Without -mutants, this only checks that each mutant still applies.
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
			args := []string{"test", "-overlay", overlay, "-vet=off", "-failfast", "-run", "TestModel$", ".", "-args", fmt.Sprint("-model.runs=", *runMutants)}
			out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput()
			caught := regexp.MustCompile(`-model\.seed=.*`).Find(out)
			if caught == nil {
				t.Fatalf("not caught within %d seeds: %v\n%s", *runMutants, err, out)
			}
			t.Logf("%s", caught)
		})
	}
}
