package link

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/api/routing"
	"ha/internal/catalog"
	"ha/raftfsm"
)

func TestCatalogs(t *testing.T) {
	other := onB
	other.ID = "y"
	replacement := onA
	replacement.ID, replacement.Replaces = "z", []string{"x"}
	sends := func(v routing.View, vanished time.Duration) routing.FromAgent {
		v.Protocol = routing.Protocol
		return routing.FromAgent{View: &v, Catalog: &routing.Catalog{Catalog: catalog.Catalog{Epoch: v.Writable}, Vanished: vanished}}
	}
	a, b := from("a", onA, 1), from("b", onB, 2)
	type messages = []routing.FromAgent
	for name, c := range map[string]struct {
		messages messages // 5 s apart
		want     string
	}{
		"a stale primary":          {messages{sends(b, 0), sends(a, 0)}, "1 2"},
		"another cluster":          {messages{sends(from("b", other, 2), 0)}, "1"},
		"a restored cluster":       {messages{sends(b, 0), sends(from("a", replacement, 1), 0)}, "1"},
		"an old agent":             {messages{{View: &b}, {View: &b}, {View: &a}}, "1 2:error"},
		"an upgraded agent":        {messages{{View: &b}, sends(b, 0)}, "1 2:error 2"},
		"vanished while connected": {messages{sends(a, time.Second)}, "1 1"},
		"vanished at the crash":    {messages{sends(b, 6*time.Second)}, "1 2:6.5s"},
		"vanished long before it":  {messages{sends(b, 8*time.Second)}, "1 2"},
	} {
		var all catalogs
		top, now, agents := newTopology(knowledge{}, false), time.Now(), map[raftfsm.NodeID]*agent{"a": {addr: "a"}, "b": {addr: "b"}}
		for _, m := range append(messages{sends(a, 0)}, c.messages...) {
			now = now.Add(5 * time.Second)
			_ = top.update(string(m.View.Node), *m.View, now)
			all.learn(top, event{FromAgent: m, from: agents[m.View.Node]}, now)
		}
		var got []string
		for _, due := range all.due {
			text := strings.TrimSuffix(fmt.Sprint(due.Epoch, ":", due.Missed), ":0s")
			if due.Err != "" {
				text += ":error"
			}
			got = append(got, text)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
