package metrics

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// promtool returns the path of promtool, from PATH or HA_DEPS_DIR.
func promtool(t *testing.T) string {
	t.Helper()
	if path, err := exec.LookPath("promtool"); err == nil {
		return path
	}
	path := filepath.Join(os.Getenv("HA_DEPS_DIR"), "prometheus/bin/promtool")
	if _, err := os.Stat(path); err != nil {
		t.Skip("NOT TESTED: no promtool on PATH, nor in HA_DEPS_DIR; make deps-tests gets it")
	}
	return path
}

func TestAlerts(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), promtool(t), "test", "rules", filepath.Join(filepath.Dir(alertsFile), "alerts_test.yml")).CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// expressions returns the dashboard's queries with their variables expanded.
func expressions(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(dashboardFile)
	if err != nil {
		t.Fatal(err)
	}
	var dashboard any
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	var all []string
	var walk func(v any)
	walk = func(v any) {
		switch v := v.(type) {
		case []any:
			for _, x := range v {
				walk(x)
			}
		case map[string]any:
			for key, x := range v {
				if s, ok := x.(string); ok && key == "expr" {
					all = append(all, strings.NewReplacer("$__rate_interval", "1m", "$__range", "1h", "$job", "ha").Replace(s))
				}
				walk(x)
			}
		}
	}
	walk(dashboard)
	if len(all) < 20 {
		t.Fatalf("%d expressions in the dashboard", len(all))
	}
	return all
}

func TestDashboardIsPromQL(t *testing.T) {
	rules := "groups:\n  - name: dashboard\n    rules:\n"
	for i, e := range expressions(t) {
		rules += fmt.Sprintf("      - {record: 'x:%d', expr: %s}\n", i, quoted(e))
	}
	file := filepath.Join(t.TempDir(), "rules.yml")
	if err := os.WriteFile(file, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), promtool(t), "check", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// The alerts and the dashboard use metrics and labels that exist.
func TestUsedMetricsExist(t *testing.T) {
	labels := map[string][]string{}
	for _, m := range append(routerGroup().Metrics, Table...) {
		names := []string{m.Name}
		if m.Type == Histogram {
			names = []string{m.Name + "_sum", m.Name + "_count", m.Name + "_bucket"}
		}
		for _, n := range names {
			labels[n] = append([]string{"job", "instance"}, m.Labels...)
		}
	}
	alerts, err := os.ReadFile(alertsFile)
	if err != nil {
		t.Fatal(err)
	}
	used := regexp.MustCompile(`\b(ha_\w+)(?:\{([^}]*)\})?`)
	label := regexp.MustCompile(`(\w+)[!=]?[=~]"`)
	inExpr := regexp.MustCompile(`(?m)^ +expr: (.*)$`)
	all := expressions(t)
	for _, m := range inExpr.FindAllStringSubmatch(string(alerts), -1) {
		all = append(all, m[1])
	}
	for _, e := range all {
		for _, m := range used.FindAllStringSubmatch(e, -1) {
			has, ok := labels[m[1]]
			if !ok {
				t.Errorf("there is no %s: %s", m[1], e)
				continue
			}
			for _, l := range label.FindAllStringSubmatch(m[2], -1) {
				if !strings.Contains(" "+strings.Join(has, " ")+" ", " "+l[1]+" ") {
					t.Errorf("%s has no label %s: %s", m[1], l[1], e)
				}
			}
		}
	}
}
