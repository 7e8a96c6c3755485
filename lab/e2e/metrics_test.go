package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/agent/monitor/metrics"
	"ha/commands/sandbox"
	"ha/lab/load"
)

// prometheus is a Prometheus server that scrapes a sandbox.
type prometheus struct {
	*e2e
	url string
}

// watched starts a Prometheus at that address, with the alerts in deploy/prometheus.
func (e *e2e) watched(at, tokenFile string, targets []string) *prometheus {
	e.Helper()
	program, err := exec.LookPath("prometheus")
	if err != nil {
		program = filepath.Join(os.Getenv("HA_DEPS_DIR"), "prometheus/bin/prometheus")
	}
	if _, err := os.Stat(program); err != nil {
		e.Skip("NOT TESTED: no prometheus on PATH, nor in HA_DEPS_DIR; make deps-tests gets it")
	}
	rules, err := filepath.Abs("../../deploy/prometheus/alerts.yml")
	if err != nil {
		e.Fatal(err)
	}
	dir := e.TempDir()
	config := fmt.Sprintf(`global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs:
  - job_name: ha
    authorization: {credentials_file: %q}
    static_configs: [{targets: ["%s"]}]
`, rules, tokenFile, strings.Join(targets, `", "`))
	file := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		e.Fatal(err)
	}
	beside(e.T, program, "--config.file="+file, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+at)
	return &prometheus{e, "http://" + at}
}

// series is one time series in a query result.
type series struct {
	Metric map[string]string `json:"metric"`
	Value  [2]any            `json:"value"`
}

func (s series) value() float64 {
	text, _ := s.Value[1].(string)
	v, _ := strconv.ParseFloat(text, 64)
	return v
}

func (p *prometheus) get(path string, into any) error {
	ctx, cancel := context.WithTimeout(p.Context(), 5*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url+path, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(into)
}

func (p *prometheus) query(q string) ([]series, error) {
	var answer struct {
		Error string
		Data  struct{ Result []series }
	}
	err := p.get("/api/v1/query?query="+url.QueryEscape(q), &answer)
	if err == nil && answer.Error != "" {
		err = fmt.Errorf("%s: %s", q, answer.Error)
	}
	return answer.Data.Result, err
}

// await waits until a query returns a single series that satisfies ok.
func (p *prometheus) await(q string, ok func(s series) bool) series {
	p.Helper()
	var got series
	p.eventually(30*time.Second, q, func() (bool, string) {
		all, err := p.query(q)
		if err != nil || len(all) != 1 {
			return false, fmt.Sprint(all, err)
		}
		got = all[0]
		return ok(got), fmt.Sprint(got)
	})
	return got
}

// notInSandbox are the metrics of features that this test does not use.
var notInSandbox = map[string]string{
	"ha_copy_done_bytes": "nothing is copied",
	"ha_copy_size_bytes": "nothing is copied",
	"ha_vip_held":        "no virtual IP is configured",

	"ha_recovery_point_timestamp_seconds": "no backups are scheduled",
	"ha_recovery_point_behind_seconds":    "no backups are scheduled",
}

// A real Prometheus sees a failover: the new primary, the length of the outage, and an
// alert. It gets each metric of docs/reference/metrics.md, and every scrape is fast.
//
//ha:run mysql=long mariadb=long alone
func TestMetrics(t *testing.T) {
	const network = "127.0.125"
	e := newE2E(t, network+".0")
	e.healthy()
	secret := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(secret, []byte("token-of-this-test\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	addr := e.answering(func(_, _ string) string {
		return fmt.Sprintf("token_file = %q\n\n[archive]\ndir = %q\n", secret, t.TempDir())
	})
	var targets []string
	for _, a := range addr {
		targets = append(targets, a)
	}
	p := e.watched(network+".9:9090", secret, targets)
	before := e.healthy()
	e.taken(filepath.Join(t.TempDir(), "backups"))
	p.await(`sum(up)`, func(s series) bool { return s.value() == 3 })
	p.await(`ha_role{role="primary"} == 1`, func(s series) bool { return s.Metric["node"] == before.Primary })
	p.await(`min(count_over_time(ha_outage_seconds_count{kind="failover"}[1m]))`, func(s series) bool { return s.value() > 3 })

	at := time.Now()
	e.kill(before.Primary, sandbox.KillMysqld)
	e.takenOver(before.Primary, at, 20*time.Second)
	after := e.healthy()
	p.await(`ha_role{role="primary"} == 1`, func(s series) bool { return s.Metric["node"] == after.Primary })
	p.await(fmt.Sprintf(`max_over_time(ha_role{role="primary",node=%q}[5m])`, before.Primary), func(s series) bool { return s.value() == 1 })
	p.await(`max(ha_epoch)`, func(s series) bool { return s.value() == float64(after.Epoch) })
	outage := p.await(`sum(ha_outage_seconds_sum{kind="failover"})`, func(s series) bool { return s.value() > 0 })
	gap, _ := load.LongestGap(e.load.Acks(), at, time.Now())
	t.Logf("%s after %s: Prometheus says that no server took writes for %.3f s, clients waited %.3f s", after.Primary, before.Primary, outage.value(), gap.Seconds())
	if outage.value() > gap.Seconds()+.5 {
		t.Errorf("an outage of %.3f s, and clients waited %.3f s", outage.value(), gap.Seconds())
	}
	alert := p.await(`ALERTS{alertname="HaFailover",alertstate="firing"}`, func(series) bool { return true })
	t.Logf("%v", alert.Metric)

	e.ha("pause") // the failover's own issues may have come and gone between two scrapes
	p.await(`ha_cluster_issue{code="HA-PAUSED"}`, func(series) bool { return true })
	e.ha("resume")

	var names struct{ Data []string }
	if err := p.get("/api/v1/label/__name__/values", &names); err != nil {
		t.Fatal(err)
	}
	for _, m := range metrics.Table {
		name := m.Name
		if m.Type == metrics.Histogram {
			name += "_bucket"
		}
		if has, why := slices.Contains(names.Data, name), notInSandbox[m.Name]; has == (why != "") {
			t.Errorf("%s is there: %v; %q", m.Name, has, why)
		}
	}
	e.scrapes(addr, secret)
	e.check()
}

// scrapes measures the duration of a scrape under load.
func (e *e2e) scrapes(addr map[string]string, tokenFile string) {
	e.Helper()
	token, err := os.ReadFile(tokenFile)
	if err != nil {
		e.Fatal(err)
	}
	coordinator := e.status().Coordinator
	for node, a := range addr {
		var took []time.Duration
		var size int64
		for range 100 {
			r, err := http.NewRequestWithContext(e.Context(), http.MethodGet, "http://"+a+"/metrics", nil)
			if err != nil {
				e.Fatal(err)
			}
			r.SetBasicAuth("prometheus", strings.TrimSpace(string(token)))
			began := time.Now()
			resp, err := http.DefaultClient.Do(r)
			if err != nil {
				e.Fatal(err)
			}
			size, _ = io.Copy(io.Discard, resp.Body)
			_ = resp.Body.Close()
			took = append(took, time.Since(began))
			if resp.StatusCode != http.StatusOK {
				e.Fatalf("%s: %s", node, resp.Status)
			}
		}
		slices.Sort(took)
		e.Logf("a scrape of %s (coordinates: %v): fastest %s, median %s, 95 %% below %s, %d bytes", node, node == coordinator, took[0], took[50], took[95], size)
		// Other processes only add time, so the fastest scrape shows what the agent itself needs.
		if took[0] > 5*time.Millisecond {
			e.Errorf("the fastest of %d scrapes of %s took %s", len(took), node, took[0])
		}
	}
}
