package slowdown

import (
	"testing"
	"time"

	"ha/raftfsm"
)

type clock struct{ now time.Duration }

func (c *clock) Boottime() time.Duration { return c.now }

func TestMeter(t *testing.T) {
	c := &clock{time.Hour}
	m := New(c)
	want := func(when string, own int, second time.Duration) {
		t.Helper()
		if m.Own() != own || m.Stretch(time.Second) != second {
			t.Errorf("%s: slowdown %d, and a second becomes %s", when, m.Own(), m.Stretch(time.Second))
		}
	}
	m.Polled(time.Minute)
	want("after one freeze", 0, time.Second)
	m.Polled(500 * time.Millisecond)
	m.Polled(700 * time.Millisecond)
	want("after repeated delays", 5, 5*time.Second)
	c.now += window
	m.Polled(time.Millisecond)
	want("just after the overload", 5, 5*time.Second)
	c.now += window
	want("long after the overload", 0, time.Second)
	m.Starved(time.Second)
	want("while a poll is starved", 10, 10*time.Second)
	m.Polled(time.Millisecond)
	want("after one starved poll", 0, time.Second)
	m.SetCluster(raftfsm.Grant{Slowdown: 3})
	want("in a slow cluster", 0, 3*time.Second)
	m.Starved(time.Hour)
	want("starved", raftfsm.MaxSlowdown, raftfsm.MaxSlowdown*time.Second)
	c.now += 2 * window
	want("without a coordinator", 0, time.Second)
}

func TestStarvedInOverloadedCluster(t *testing.T) {
	for _, tt := range []struct {
		name    string
		starved time.Duration
		all     bool
		age     time.Duration // of the coordinator's answer
		want    bool
	}{
		{"both", time.Second, true, 0, true},
		{"briefly starved", 300 * time.Millisecond, true, 0, false},
		{"a replica is faster", time.Minute, false, 0, false},
		{"without a coordinator", time.Minute, true, 2 * window, false},
	} {
		c := &clock{time.Hour}
		m := New(c)
		m.SetCluster(raftfsm.Grant{Slowdown: raftfsm.MaxSlowdown, AllOverloaded: tt.all})
		c.now += tt.age
		m.Starved(tt.starved)
		if got := m.StarvedInOverloadedCluster(); got != tt.want {
			t.Errorf("%s: got %t", tt.name, got)
		}
	}
}
