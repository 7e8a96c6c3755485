package backup

import (
	"strings"
	"testing"
	"time"

	"ha/internal/history"
)

func TestRivals(t *testing.T) {
	cluster := func(id string, replaces ...string) history.History {
		return history.History{ID: id + "-1", Cluster: id, Replaces: replaces}
	}
	lost, replacement := cluster("a"), cluster("b", "a")
	for name, c := range map[string]struct {
		own, other history.History
		runs       bool
		want       string
	}{
		"replaced":                        {lost, replacement, true, "to replace this one"},
		"replaced by one that is down":    {lost, replacement, false, "to replace this one"},
		"the replaced one runs again":     {replacement, lost, true, "runs again"},
		"the replaced one stays down":     {replacement, lost, false, ""},
		"two replacements":                {replacement, cluster("c", "a"), true, "the same cluster"},
		"an abandoned replacement":        {replacement, cluster("c", "a"), false, ""},
		"a copy, or an unrelated cluster": {lost, cluster("c"), true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var r Rivals
			now := time.Now()
			other := ClusterRecord{Line: history.Line{c.other}, At: now.Add(-time.Hour)} // its clock is wrong
			see := func() string {
				now = now.Add(RecordEvery)
				r.observe([]ClusterRecord{{Line: history.Line{c.own}, At: now}, other}, "the store", c.own, now)
				text := ""
				for _, p := range r.Problems() {
					text += p.Text
				}
				return text
			}
			see()
			if c.runs {
				other.At = other.At.Add(RecordEvery)
			}
			if got := see(); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
			now = now.Add(time.Minute)
			if got, stays := see(), c.other.Owns(c.own.Cluster); (got != "") != stays {
				t.Errorf("after the other has stopped: %q", got)
			}
		})
	}
}
