package lab_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/lab"
	"ha/lab/load"
)

//ha:file mysql=release suite=zones alone -all

// newZoneScene starts a lab under load, with a data host for each letter of zones.
func newZoneScene(t *testing.T, zones string, policy ...string) *scene {
	t.Helper()
	needLab(t)
	if !*all {
		t.Skip("make suite NAME=zones runs it")
	}
	endShared()
	l, err := lab.Up(t.Context(), lab.Options{Hosts: len(zones), Zones: strings.Split(zones, ""), Policy: policy,
		Clients: 1, Dir: labDir(), Mysqld: os.Getenv("HA_MYSQLD")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Down)
	s := &scene{T: t}
	s.Scene, err = l.NewScene(context.WithoutCancel(t.Context()))
	s.must(err)
	t.Cleanup(func() {
		if s.Stop(); t.Failed() {
			s.keep()
		}
	})
	return s
}

// TestZones loses each zone in turn. The preferred zones make sure that zones a and b have the primary when they are lost.
func TestZones(t *testing.T) {
	for _, c := range []struct {
		zones, acks string
		delay       time.Duration
	}{
		{"aabbc", "half", 0},
		{"aabbc", "1", 30 * time.Millisecond},
		{"abc", "half", 0},
		{"abc", "1", 30 * time.Millisecond},
	} {
		t.Run(fmt.Sprintf("%s acks=%s %s", c.zones, c.acks, c.delay), func(t *testing.T) {
			s := newZoneScene(t, c.zones, "acks="+c.acks, "primary_zones=a,b", "cool_down=0s")
			for _, zone := range []string{"a", "b", "c"} {
				s.loseZone(zone, c.delay)
			}
		})
	}
}

// loseZone cuts a zone off, lets its local writers go on for a moment, and cuts its power. Writes must resume without it.
func (s *scene) loseZone(zone string, delay time.Duration) {
	if delay > 0 {
		s.must(s.DelayZones(delay))
	}
	s.must(s.Grow(100, 30*time.Second))
	before, err := s.AwaitHealthy(s.Context(), time.Minute)
	s.must(err)
	if zones := before.Verdict.Zones; len(zones) != 3 || slices.ContainsFunc(zones, func(z api.ZoneOutlook) bool { return !z.Survived }) {
		s.Fatalf("the status does not expect to survive the loss of each zone: %+v", zones)
	}
	lost, at := s.InZone(zone), time.Now()
	s.must(s.Split(lost))
	s.wait(500 * time.Millisecond)
	for _, name := range lost {
		s.must(s.host(name).PowerOff())
	}
	s.writes("writers in the other zones", func(server string) bool { return s.Direct(server) && !slices.Contains(lost, server) })
	outage := load.Gap(s.Acks(s.Direct), at, time.Now())
	s.must(s.Grow(100, 30*time.Second))
	s.must(s.Heal())
	for _, name := range lost {
		s.must(s.host(name).On())
	}
	v, err := s.Check(s.Context(), 3*time.Minute)
	s.must(err)
	s.Logf("zone %s lost: primary %s, then %s; outage %s; %s", zone, before.Primary, v.Status.Primary, outage.Round(10*time.Millisecond), v.Rows)
	s.must(s.Resume(context.WithoutCancel(s.Context())))
}

// With two zones, the replica in the primary's zone acknowledges only while the other zone is down.
func TestZoneSpareStepsIn(t *testing.T) {
	s := newZoneScene(t, "aab")
	await := func(acker string, oneZone bool) {
		s.eventually(time.Minute, "only "+acker+" acknowledges", func() (bool, string) {
			st, err := s.Status(t.Context())
			if err == nil && st.Acks == 0 {
				t.Fatalf("commits wait for no replica: %v", st.Issues)
			}
			reported := slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeOneZone })
			return slices.Equal(st.AckSet, []string{acker}) && reported == oneZone, fmt.Sprint(st.AckSet, st.Issues, err)
		})
		s.must(s.Grow(100, 30*time.Second))
	}
	await("n3", false)
	at := time.Now()
	s.must(s.host("n3").PowerOff())
	await("n2", true)
	t.Logf("writers waited %s", load.Gap(s.Acks(s.Direct), at, time.Now()).Round(10*time.Millisecond))
	s.must(s.host("n3").On())
	await("n3", false)
	_, err := s.Check(t.Context(), time.Minute)
	s.must(err)
}
