package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl/gtid"
)

func TestPairedRatio(t *testing.T) {
	for want, rounds := range map[string][2][]float64{
		"2.00 (2.00 to 2.00)": {{2, 20, 200}, {1, 10, 100}},
		"2.00 (0.62 to 6.43)": {{1, 2, 4}, {1, 1, 1}},
		"3.00 (0.00 to +Inf)": {{3}, {1}},
		"0.00 (0.00 to +Inf)": {{0, 1}, {1, 1}},
	} {
		if got := pairedRatio(rounds[0], rounds[1]).String(); got != want {
			t.Errorf("%v: got %s, want %s", rounds, got, want)
		}
	}
}

func TestJudge(t *testing.T) {
	rounds := func(a, b float64) []sample { return []sample{{sustained: a, longest: a}, {sustained: b, longest: b}} }
	for _, tt := range []struct {
		workload, other string
		a, b            float64
		want            string
	}{
		{insert, byGalera, 130, 131, met},
		{insert, byGroup, 85, 110, unclear},
		{sysbench, byGalera, 100, 101, missed},
		{bulk, byXenon, 150, 151, met},
		{bulk, byXenon, 300, 301, missed},
	} {
		got := judge(cell{slowDisk, tt.workload, 32}, results{byHA: rounds(tt.a, tt.b), tt.other: rounds(100, 100)})
		if len(got) != 1 || got[0].outcome != tt.want {
			t.Errorf("%v: got %v", tt, got)
		}
	}
}

func TestFallingBehindGainsNothing(t *testing.T) {
	first := reading{committed: 10}
	burst := reading{at: first.at.Add(2 * time.Second), committed: 1010}
	caughtUp := reading{at: first.at.Add(10 * time.Second), committed: 1010, syncs: [roles]int64{500, 2000, 250}}
	got := between(first, burst, caughtUp)
	if want := (sample{sustained: 100, burst: 500, syncs: [roles]float64{0.5, 2, 0.25}}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestTransactions(t *testing.T) {
	for _, set := range []string{"aaaaaaaa-aaaa-4aaa-8aaa-aaaaaaaaaaaa:1-5:1001-1002", "0-1-3,0-2-7"} {
		if got := transactions(gtid.MustParse(set)); got != 7 {
			t.Errorf("%s: got %d, want 7", set, got)
		}
	}
}

func TestParseHistogram(t *testing.T) {
	got := parseHistogram(" value  --- distribution --- count\n 2.000 |****  2\n 30.000 |   1\n total: 3\n")
	if !slices.Equal(got, []time.Duration{2 * time.Millisecond, 2 * time.Millisecond, 30 * time.Millisecond}) {
		t.Error(got)
	}
}

func TestOverlayFindsTheSync(t *testing.T) {
	if source, err := os.ReadFile("../../../" + syncSource); !strings.Contains(string(source), syncCall) {
		t.Errorf("%s does not call %s: %v", syncSource, syncCall, err)
	}
}
