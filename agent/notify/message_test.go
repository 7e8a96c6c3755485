package notify

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
)

func TestSentence(t *testing.T) {
	until := begin.Add(250 * time.Second)
	for _, c := range []struct {
		m    Message
		want string
	}{
		{Message{Event: Appeared, Severity: api.Warning, Code: "HA-LAG", What: "n2 applies 40 s late", Next: "wait", Name: "shop"},
			"[shop] warning: n2 applies 40 s late (HA-LAG). Next: wait"},
		{Message{Event: Gone, Severity: api.Warning, Code: "HA-LAG", What: "n2 applies 40 s late", Since: begin, Until: &until},
			"resolved after 4m10s: n2 applies 40 s late (HA-LAG)"},
		{Message{Event: Failover, Code: "HA-FAILOVER", What: "n2 is the primary, replacing n1"}, "failover: n2 is the primary, replacing n1 (HA-FAILOVER)"},
		{Message{Event: Test, What: "it works"}, "test: it works"},
	} {
		if got := c.m.sentence(); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
	for d, want := range map[time.Duration]string{234 * time.Millisecond: "234 ms", 1234 * time.Millisecond: "1.2 s", 75 * time.Second: "1m15s", 26*time.Hour + 29*time.Second: "26h00m"} {
		if got := durationText(d); got != want {
			t.Errorf("%s: %q", d, got)
		}
	}
}

// Text from a server is safe in a mail subject, a shell and a terminal.
func TestOneLine(t *testing.T) {
	for text, want := range map[string]string{
		"Duplicate entry 'a\nb'\t\x00for key": "Duplicate entry 'a b' for key",
		"red \x1b[31m and \u202eback":         "red [31m and back",
		"bad \xff byte":                       "bad ? byte",
		strings.Repeat("é", 100):              strings.Repeat("é", 23) + "…",
	} {
		if got := oneLine(text, 50); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// Users' scripts depend on these fields.
func TestDocument(t *testing.T) {
	until := begin
	m := Message{ID: "x-1", Event: Gone, Code: "c", Severity: api.Info, Node: "n", What: `a "b" <c>`, Next: "x", Since: begin, Until: &until, Primary: "p", Former: "f", Outage: 1, Cluster: "c", Name: "s", By: "n"}
	text, err := m.document()
	var doc map[string]any
	if err != nil || json.Unmarshal(text, &doc) != nil || doc["what"] != m.What || !strings.Contains(string(text), "<c>") {
		t.Fatalf("%s, %v", text, err)
	}
	var fields []string
	for f := range doc {
		fields = append(fields, f)
	}
	slices.Sort(fields)
	want := "by cluster cluster_name code event former_primary id next node outage_ms primary severity since text until what"
	if got := strings.Join(fields, " "); got != want {
		t.Errorf("%s", got)
	}
	for _, f := range fields {
		if !slices.ContainsFunc(m.env(), func(v string) bool { return strings.HasPrefix(v, "HA_"+strings.ToUpper(f)+"=") }) {
			t.Errorf("the environment lacks %s", f)
		}
	}
}
