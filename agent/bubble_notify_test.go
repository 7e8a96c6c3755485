package agent

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/agent/notify"
	"ha/config"
	"ha/raftfsm"
)

//ha:file none=test idle

// inbox collects the notifications of a bubble's agents.
type inbox struct {
	*bubble
	file string
	read int
}

// notified starts a cluster of three whose agents run a command for each message.
func notified(b *bubble) *inbox {
	l := &inbox{bubble: b, file: filepath.Join(b.dir, "messages")}
	all := []string{hostIP(1), hostIP(2), hostIP(3)}
	for i := range all {
		join := all
		if i == 0 {
			join = nil
		}
		h := b.dataHost(join...)
		h.cfg.Notify = config.Notify{Command: config.Hook{"/bin/sh", "-c", "cat >>" + l.file}}
		h.start()
	}
	b.clients()
	b.within(time.Minute, "the cluster is well", b.isHealthy)
	return l
}

// after waits for d and returns the notifications that arrived since the last call.
func (l *inbox) after(d time.Duration) (out []notify.Message) {
	l.t.Helper()
	time.Sleep(d)
	text, err := os.ReadFile(l.file)
	if err != nil && !os.IsNotExist(err) {
		l.t.Fatal(err)
	}
	for line := range bytes.Lines(text[l.read:]) {
		var m notify.Message
		if err := json.Unmarshal(line, &m); err != nil {
			l.t.Fatalf("%s: %v", line, err)
		}
		out = append(out, m)
	}
	l.read = len(text)
	return out
}

func (l *inbox) expect(what string, got []notify.Message, want ...string) {
	l.t.Helper()
	var delivered []string
	for _, m := range got {
		delivered = append(delivered, strings.TrimSpace(fmt.Sprintf("%s %s %s", m.Event, m.Code, m.Node)))
		l.t.Logf("%v: %s: %s", l.now(), m.By, m.Text)
	}
	slices.Sort(delivered)
	slices.Sort(want)
	if !slices.Equal(delivered, want) {
		l.t.Errorf("%s: delivered %q, want %q", what, delivered, want)
	}
}

// Agents send one notification for a failover and one for each lasting issue, even if the coordinator
// dies in between. The last remaining agent reports the loss of the quorum.
//
//ha:run none=ci idle
//ha:run none=release idle race -test.short
func TestBubbleNotify(t *testing.T) {
	inBubble(t, func(b *bubble) {
		l := notified(b)
		l.expect("all is well", l.after(time.Minute))

		_, s := b.coordinator()
		old := b.primaryOf(&s)
		old.db.Crash()
		got := l.after(time.Minute)
		b.within(time.Minute, "all is well again", b.isHealthy)
		_, s = b.coordinator()
		l.expect("a failover", got, "failover HA-FAILOVER "+s.Name(s.Primary))
		if len(got) == 1 && (got[0].Former != old.name || got[0].Outage <= 0 || got[0].Cluster != s.Cluster) {
			t.Errorf("%+v", got[0])
		}

		var replica *bubbleHost // neither the primary nor the coordinator
		c, _ := b.coordinator()
		for _, h := range b.hosts {
			if h != c && h.env.ID != s.Primary {
				replica = h
			}
		}
		if replica == nil {
			t.Fatal("there is no such host")
		}
		replica.kill()
		replica.db.Crash()
		l.expect("a host dies", l.after(time.Minute), "appeared HA-NODE-DOWN "+replica.name)
		replica.join()
		replica.start()
		c.kill()
		c.join()
		c.start()
		b.within(time.Minute, "all is well again", b.isHealthy)
		l.expect("it is back, and another agent coordinates", l.after(time.Minute), "gone HA-NODE-DOWN "+replica.name)

		for _, h := range b.hosts[1:] {
			h.kill()
			h.join()
		}
		got = l.after(time.Minute)
		l.expect("one is left", got, "appeared HA-NO-QUORUM")
		if len(got) == 1 && (got[0].By != b.hosts[0].name || got[0].Severity != "critical") {
			t.Errorf("%+v", got[0])
		}
		for _, h := range b.hosts[1:] {
			h.start()
		}
		b.within(time.Minute, "all is well again", b.isHealthy)
		got = l.after(time.Minute)
		got = slices.DeleteFunc(got, func(m notify.Message) bool { return m.Event == notify.Failover }) // its lease had expired
		l.expect("they are back", got, "gone HA-NO-QUORUM")
	})
}

// If the coordinator has no notification target configured, the other agents report that.
func TestBubbleNotifyMissing(t *testing.T) {
	inBubble(t, func(b *bubble) {
		l := notified(b)
		c, _ := b.coordinator()
		for _, h := range b.hosts {
			if h != c {
				h.kill()
				h.join()
				h.cfg.Notify = config.Notify{}
				h.start()
				b.within(time.Minute, "all is well", b.isHealthy)
			}
		}
		l.after(time.Minute)
		c.kill()
		c.join()
		b.within(time.Minute, "another one coordinates, and stays", func() (bool, string) {
			now, s := b.coordinator()
			return now != nil && now.env.ID != s.Primary && s.Phase == raftfsm.PhaseSettled, s.Name(s.Primary)
		})
		c.start()
		b.within(time.Minute, "all is well", b.isHealthy)
		now, _ := b.coordinator()
		l.expect("it has no [notify]", l.after(time.Minute), "appeared HA-NOTIFY "+now.name)
	})
}
