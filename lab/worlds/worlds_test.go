package worlds

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

var (
	sample   = flag.Bool("sample", false, "one world and four journeys, which are others each day")
	all      = flag.Bool("all", false, "every setting; and that a guard that is gone is missed")
	seed     = flag.Uint64("seed", uint64(time.Now().Unix()/86400), "of how settings are packed, and of the order of what happens; by default that of the day")
	match    = flag.String("setting", "", "only settings that contain one of these, with | between them")
	size     = flag.Int("size", 32, "most settings in one world")
	byMysqld = flag.Bool("mysqld-acks", false, "set acks_by=mysqld")
	binary   = flag.String("ha", "", "path of ha; by default it is built")
)

func settings(t *testing.T) []Setting {
	t.Helper()
	product := MySQL
	if mysqltest.OnMariaDB(t) {
		product = MariaDB
	}
	some := slices.DeleteFunc(For(product), func(s Setting) bool {
		return !slices.ContainsFunc(strings.Split(*match, "|"), func(m string) bool { return strings.Contains(s.String(), m) })
	})
	if len(some) == 0 {
		t.Fatalf("no setting contains %q", *match)
	}
	return some
}

// build makes ha, with the file of overlay in the place of another.
func build(t *testing.T, overlay map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	text, err := json.Marshal(map[string]any{"Replace": overlay})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "overlay"), text, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := stage.Build(t.Context(), filepath.Join(dir, "ha"), "-overlay", filepath.Join(dir, "overlay"), "ha"); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "ha")
}

func options(t *testing.T) Options {
	t.Helper()
	if testing.Short() || os.Getenv("HA_MYSQLD") == "" {
		t.Skip("needs a mysqld: set HA_MYSQLD (make sets it), and no -short")
	}
	o := Options{Settings: settings(t), Size: *size, Seed: *seed, ByMysqld: *byMysqld, Binary: *binary, Mysqld: os.Getenv("HA_MYSQLD"), Out: os.Stdout}
	if o.Binary == "" {
		o.Binary = build(t, nil)
	}
	return o
}

// untilInterrupted returns a context that ends when the test is interrupted, so that its clusters are removed.
func untilInterrupted(t *testing.T) context.Context {
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	return ctx
}

// MariaDB knows every option that the table gives to it.
//
//ha:run mariadb=release -all
func TestServerKnowsTheSettings(t *testing.T) {
	if !*all || !mysqltest.OnMariaDB(t) {
		t.Skip("with -all, on MariaDB: MySQL's --help does not check options")
	}
	for _, s := range settings(t) {
		dir := t.TempDir()
		cnf := filepath.Join(dir, "my.cnf")
		if err := os.WriteFile(cnf, []byte("[mysqld]\n"+strings.ReplaceAll(s.Cnf, "@DIR@", dir)+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		out, _ := exec.CommandContext(t.Context(), mysqltest.Mysqld(t), "--defaults-file="+cnf, "--datadir="+dir, "--help", "--verbose").CombinedOutput()
		if bad := badOption.Find(out); bad != nil {
			t.Errorf("%s: %s", s, bad)
		}
	}
}

var badOption = regexp.MustCompile(`(?im)^.*\[ERROR\].*(unknown (variable|option)|error while setting value|can't open shared library).*$`)

// Every setting goes through all journeys, and nothing is lost.
//
//ha:run mysql=release mariadb=release alone -sample
func TestWorlds(t *testing.T) {
	if !*all && !*sample {
		t.Skip("-all is all settings, -sample one world (make worlds)")
	}
	o := options(t)
	if !*all {
		o.Worlds, o.Journeys = 1, 4
	}
	fmt.Printf("worlds: seed %d; again: go test ./lab/worlds -run '^TestWorlds$' -args -seed %d\n", o.Seed, o.Seed)
	r, err := Run(untilInterrupted(t), o)
	r.Table(os.Stdout)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range r.Faults {
		t.Error(f)
	}
}

// gone lists guards and the source text that disables each. Without the guard, the world with
// the setting must fail and name that setting.
var gone = []struct{ file, guard, without, setting string }{
	{"mysqlctl/flavor/session_setup.go", `{name: "autocommit", value: "1"}`, `{name: "autocommit", value: "DEFAULT"}`, "autocommit=0"},
}

// The worlds detect it when one of the guards is removed from ha.
//
//ha:run mysql=release alone -all
func TestGuardGone(t *testing.T) {
	if !*all {
		t.Skip("with -all")
	}
	o := options(t)
	o.Journeys, o.Bound = 2, time.Minute
	for _, g := range gone {
		path, err := filepath.Abs("../../" + g.file)
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Count(string(text), g.guard) != 1 {
			t.Fatalf("%s has no guard %s: say where it is now", g.file, g.guard)
		}
		patched := filepath.Join(t.TempDir(), "patched.go")
		if err := os.WriteFile(patched, []byte(strings.Replace(string(text), g.guard, g.without, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		o.Binary = build(t, map[string]string{path: patched})
		o.Settings = []Setting{{Cnf: g.setting}, {Cnf: "binlog_row_image=MINIMAL"}}
		r, err := Run(untilInterrupted(t), o)
		if err != nil {
			t.Fatal(err)
		}
		if len(r.Faults) != 1 || len(r.Faults[0].Guilty) != 1 || r.Faults[0].Guilty[0].Cnf != g.setting {
			t.Errorf("without %s: faults %v, not %s", g.guard, r.Faults, g.setting)
		}
	}
}
