package metrics

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ha/api"
	"ha/health/status"
	"ha/internal/coded/codes"
	"ha/router"
)

var rewrite = flag.Bool("rewrite", false, "regenerate docs/reference/metrics.md and the alerts for the HA- codes")

// docs/reference/metrics.md is generated from the table.
func TestMetricsPage(t *testing.T) {
	const file = "../../../docs/reference/metrics.md"
	have, err := os.ReadFile(file)
	if err != nil && !*rewrite {
		t.Fatal(err)
	}
	checkGenerated(t, file, string(have), page())
}

func checkGenerated(t *testing.T, file, have, want string) {
	t.Helper()
	switch {
	case have == want:
	case !*rewrite:
		t.Errorf("%s is out of date: go test ./agent/monitor/metrics -rewrite", file)
	default:
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

const intro = `<!-- Generated from agent/monitor/metrics: go test ./agent/monitor/metrics -rewrite -->
# Metrics

Each agent serves ` + "`GET /metrics`" + ` for Prometheus, on the port and with the token of
[Monitoring](../guides/monitoring.md#enable-http-access). Scrape all agents, with one job per cluster.
Name the job ` + "`ha` or `ha-NAME`" + `: the alerts then cover it even if none of its agents has ever responded.

` + "```yaml" + `
scrape_configs:
  - job_name: ha
    scrape_interval: 15s                 # or less: alerts wait at least 15 s
    scheme: https                        # http only for an agent on the Prometheus host
    tls_config: {ca_file: /etc/prometheus/ha-ca.pem}
    authorization: {credentials_file: /etc/prometheus/ha-token}
    static_configs:
      - targets: ["10.0.0.1:8802", "10.0.0.2:8802", "10.0.0.3:8802"]
rule_files: [alerts.yml]
` + "```" + `

| file | contents |
|---|---|
| ` + "`deploy/prometheus/alerts.yml`" + ` | alerts with advice on what to do; requires Prometheus 2.34 or later |
| ` + "`deploy/grafana/ha.json`" + ` | a dashboard to import into Grafana |

The packages install these files in ` + "`/usr/share/doc/ha/examples`" + `.

An agent responds from memory without contacting other hosts. It also exports the standard ` + "`process_*` and `go_*`" + `
metrics, which show its own use of memory, CPU time and files.
`

// routerGroup describes the metrics of `ha router`, which share the page and the alerts with the agent's.
func routerGroup() Group {
	g := Group{Title: "Routers", Text: "Each router serves these at its `--http` address, along with the standard `process_*` and `go_*` metrics.\n" +
		"See [Monitor routers](../guides/monitoring.md#monitor-routers)."}
	for _, m := range router.Metrics {
		kind := Gauge
		if m.IsCounter() {
			kind = Counter
		}
		g.Metrics = append(g.Metrics, Metric{Name: m.Name, Type: kind, Help: m.Help, Labels: m.Labels})
	}
	return g
}

func page() string {
	var b strings.Builder
	b.WriteString(intro)
	for _, g := range append(slices.Clone(Groups), routerGroup()) {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n| metric | type | labels | description |\n|---|---|---|---|\n", g.Title, g.Text)
		for _, m := range g.Metrics {
			var labels []string
			for _, l := range m.Labels {
				labels = append(labels, "`"+l+"`")
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", m.Name, m.Type, strings.Join(labels, ", "), m.Help)
		}
	}
	return b.String()
}

// Names follow Prometheus' conventions.
func TestNames(t *testing.T) {
	name := regexp.MustCompile(`^ha_[a-z]+(_[a-z]+)*$`)
	seen := map[string]bool{}
	for _, m := range Table {
		if !name.MatchString(m.Name) || seen[m.Name] || m.Help == "" || strings.ContainsAny(m.Help, "|\n") || strings.HasSuffix(m.Help, ".") {
			t.Errorf("%s: %q", m.Name, m.Help)
		}
		seen[m.Name] = true
		if (m.Type == Counter) != strings.HasSuffix(m.Name, "_total") {
			t.Errorf("%s is a %s", m.Name, m.Type)
		}
		if strings.Contains(m.Name, "milli") || strings.Contains(m.Name, "_mb") {
			t.Errorf("%s has no base unit", m.Name)
		}
		if (m.values == nil) != (m.Type == Histogram) {
			t.Errorf("%s has no values", m.Name)
		}
	}
}

const (
	alertsFile    = "../../../deploy/prometheus/alerts.yml"
	dashboardFile = "../../../deploy/grafana/ha.json"
	codesBegin    = "  # The alerts below are made from coded/codes: go test ./agent/monitor/metrics -rewrite\n"
)

// The alerts for the HA- codes are generated from the same texts as docs/reference/codes.md.
func TestAlertsOfCodes(t *testing.T) {
	text, err := os.ReadFile(alertsFile)
	if err != nil {
		t.Fatal(err)
	}
	above, _, found := strings.Cut(string(text), codesBegin)
	if !found {
		t.Fatalf("%s has no line %q", alertsFile, codesBegin)
	}
	checkGenerated(t, alertsFile, string(text), above+codesBegin+codeAlerts(t))
}

// codeAlerts returns an alert for each code that `ha status` shows as a warning or worse.
func codeAlerts(t *testing.T) string {
	worst := severities(t)
	var b strings.Builder
	var covered []string
	for _, g := range codes.Groups {
		if g.Title == "When a command is refused" {
			break // few of the remaining codes appear in a status
		}
		fmt.Fprintf(&b, "  - name: %q\n    rules:\n", "ha: "+g.Title)
		for _, c := range g.Codes {
			wait := "5m"
			covered = append(covered, c.Word)
			switch reported := status.ProblemSeverity(c.Word); {
			case worst[c.Word] == "Info", reported == api.Info:
				continue
			case worst[c.Word] == "Critical", reported == api.Critical:
				wait = "30s"
			}
			if c.Word == "HA-NO-QUORUM" {
				continue // without a quorum no coordinator exports the issue
			}
			do := plain(strings.ReplaceAll(c.Do, "NODE", "{{ $labels.node }}"))
			fmt.Fprintf(&b, `      - alert: %s
        expr: max by (job, code, severity, node) (ha_cluster_issue{code=%q,severity!="info"})
        for: %s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: %s
          description: %s
`, alertName(c.Word), c.Word, wait, quoted("{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: "+plain(c.Means)+" ("+c.Word+")"), quoted(do+" Run `ha status` for details."))
		}
	}
	b.WriteString("  - name: \"ha: All other codes\"\n    rules:\n")
	for _, a := range [][3]string{{"HaOtherCritical", "critical", "30s"}, {"HaOtherWarning", "warning", "5m"}} {
		fmt.Fprintf(&b, `      - alert: %s
        expr: max by (job, code, severity, node) (ha_cluster_issue{code!~%q,severity=%q})
        for: %s
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: {{ $labels.code }}'
          description: %s
`, a[0], strings.Join(covered, "|"), a[1], a[2], quoted("`ha status` shows what is wrong and what to do."))
	}
	return b.String()
}

// severities returns the highest severity that package status gives each code. It omits the codes
// that nodes report as problems.
func severities(t *testing.T) map[string]string {
	word := regexp.MustCompile(`\b((?:Issue|Code|Problem)\w+)\s*=\s*"(HA-[A-Z0-9-]+)"`)
	shown := regexp.MustCompile(`b\.(?:issue|advisedIssue)\((?:api\.)?(\w+), (?:coded\.)?(\w+),`)
	words, worst := map[string]string{}, map[string]string{}
	var sources []string
	for _, pattern := range []string{"../../../health/status/*.go", "../../../internal/coded/constants.go"} {
		files, _ := filepath.Glob(pattern)
		for _, f := range files {
			text, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			sources = append(sources, string(text))
			for _, m := range word.FindAllStringSubmatch(string(text), -1) {
				words[m[1]] = m[2]
			}
		}
	}
	rank := []string{"Info", "Warning", "Critical"}
	for _, text := range sources {
		for _, m := range shown.FindAllStringSubmatch(text, -1) {
			severity := m[1]
			if !slices.Contains(rank, severity) {
				severity = "Warning" // chosen at run time
			}
			if w := words[m[2]]; w != "" && slices.Index(rank, severity) >= slices.Index(rank, worst[w]) {
				worst[w] = severity
			}
		}
	}
	if worst["HA-NO-PRIMARY"] != "Critical" || worst["HA-PAUSED"] != "Info" || worst["HA-LAG"] != "Warning" {
		t.Fatalf("cannot parse the severities in package status: %v", worst)
	}
	return worst
}

var mdLink = regexp.MustCompile(` ?\(?\[([^]]*)\]\([^)]*\)\)?`)

// plain removes Markdown links.
func plain(s string) string { return mdLink.ReplaceAllString(s, "") }

// quoted returns s as a YAML string.
func quoted(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// alertName converts HA-NO-PRIMARY to HaNoPrimary.
func alertName(word string) string {
	var b strings.Builder
	for part := range strings.SplitSeq(strings.ToLower(word), "-") {
		b.WriteString(strings.ToUpper(part[:1]) + part[1:])
	}
	return b.String()
}
