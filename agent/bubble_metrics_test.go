package agent

import (
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/agent/cluster"
	"ha/agent/monitor/metrics"
	"ha/raftfsm"
)

//ha:file none=test idle

// absentMetrics maps the metrics that a cluster in a bubble does not export to the reason.
var absentMetrics = map[string]string{
	"ha_copy_done_bytes":                  "nothing is copied",
	"ha_copy_size_bytes":                  "nothing is copied",
	"ha_backup_last_timestamp_seconds":    "no backup is taken",
	"ha_archive_up":                       "no archive is configured",
	"ha_archive_last_timestamp_seconds":   "no archive is configured",
	"ha_recovery_point_timestamp_seconds": "no archive is configured",
	"ha_recovery_point_behind_seconds":    "no archive is configured",
	"ha_vip_held":                         "no virtual IP is configured",
}

func (h *bubbleHost) scraped() string {
	h.b.t.Helper()
	w := httptest.NewRecorder()
	began := time.Now()
	h.early.monitor.Metrics.Handler(slog.New(slog.DiscardHandler)).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if took := time.Since(began); took != 0 || w.Code != http.StatusOK { // a bubble's clock advances only while goroutines block
		h.b.t.Errorf("%s: %d after %s", h.name, w.Code, took)
	}
	return w.Body.String()
}

// sample returns the value of a series, which is given as a regular expression.
func sample(text, series string) float64 {
	m := regexp.MustCompile(`(?m)^` + series + ` (\S+)$`).FindStringSubmatch(text)
	if m == nil {
		return -1
	}
	v, _ := strconv.ParseFloat(m[1], 64)
	return v
}

// Running agents export every documented metric. Only the coordinator exports the cluster's metrics, and its
// failover time matches what clients saw. Without a quorum, the last agent still answers at once.
func TestBubbleMetrics(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.dataCluster(3, 0)
		b.within(time.Minute, "all is well", b.isHealthy)
		_, before := b.coordinator()
		primary := b.primaryOf(&before)
		began := b.now()
		b.net.Isolate(primary.ip) // its host dies, which only a timeout can detect
		primary.kill()
		primary.db.Crash()
		b.within(time.Minute, "another primary", func() (bool, string) {
			_, s := b.coordinator()
			return s.Epoch > before.Epoch && s.Phase == raftfsm.PhaseSettled, s.Name(s.Primary)
		})
		time.Sleep(time.Second)
		gap := b.longestGap(began).Seconds()
		b.net.Cut(nil)
		primary.join()
		primary.start()
		b.within(time.Minute, "all is well again", b.isHealthy)
		b.policy(func(p *raftfsm.Policy) { p.Paused = true }) // causes an issue
		time.Sleep(cluster.ReportGrace)                       // it may have only just become the coordinator
		c, s := b.coordinator()
		all, outages, primaries := "", 0.0, 0
		for _, h := range b.hosts {
			text := h.scraped()
			all += text
			if exports := strings.Contains(text, "\nha_cluster_"); exports != (h == c) {
				t.Errorf("%s coordinates: %v, exports of the cluster: %v", h.name, h == c, exports)
			}
			if sample(text, `ha_role\{node="`+h.name+`",role="primary"\}`) == 1 {
				primaries++
				if h.env.ID != s.Primary {
					t.Errorf("%s says that it is the primary", h.name)
				}
			}
			outages += sample(text, `ha_outage_seconds_count\{kind="failover"\}`)
			if took := sample(text, `ha_outage_seconds_sum\{kind="failover"\}`); took > 0 {
				t.Logf("%s timed %.3f s, clients %.3f s", h.name, took, gap)
				if math.Abs(took-gap) > .3 { // reports come every 0.2 s
					t.Errorf("%s reports that no node took writes for %.3f s; clients waited for %.3f s", h.name, took, gap)
				}
			}
		}
		if primaries != 1 || outages != 1 {
			t.Errorf("%d primaries, %v failovers", primaries, outages)
		}
		for _, m := range metrics.Table {
			if has, why := strings.Contains(all, "\n# TYPE "+m.Name+" "), absentMetrics[m.Name]; has == (why != "") {
				t.Errorf("%s is exported: %v; %q", m.Name, has, why)
			}
		}
		if t.Failed() {
			t.Log(all)
		}

		last := b.hosts[0]
		for _, h := range b.hosts[1:] {
			h.kill()
		}
		b.within(time.Minute, "no coordinator", func() (bool, string) {
			text := last.scraped()
			return sample(text, `ha_raft_leader_known\{node="n1"\}`) == 0 && !strings.Contains(text, "\nha_cluster_") && sample(text, `ha_mysqld_up\{node="n1"\}`) == 1, text
		})
	})
}
