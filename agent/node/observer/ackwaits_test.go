package observer

import (
	"slices"
	"testing"
	"time"

	"ha/mysqlctl"
)

func TestAckMeter(t *testing.T) {
	// The numbers are the percentages of each window that commits have waited, and that are then reported.
	for name, c := range map[string]struct{ waited, want []int }{
		"light load":     {[]int{0, 40, 40, 40, 40}, []int{0, 0, 0, 0, 0}},
		"one stall":      {[]int{5, 600, 5, 5}, []int{0, 0, 0, 0}},
		"bursts":         {[]int{90, 90, 5, 90, 90}, []int{0, 0, 0, 0, 0}},
		"busy then idle": {[]int{90, 90, 104, 0}, []int{0, 0, 100, 0}},
		"uneven load":    {[]int{60, 60, 60, 30, 5, 5, 55, 5, 5, 5}, []int{0, 0, 60, 30, 30, 30, 55, 55, 55, 0}},
		"counters reset": {[]int{90, 90, 90, -200, 90}, []int{0, 0, 90, 0, 0}},
	} {
		var m ackMeter
		var got []int
		st, now := mysqlctl.Status{Source: mysqlctl.SourceStatus{On: true}}, time.Hour
		m.observe(&st, now)
		for _, percent := range c.waited {
			for range ackWindow / time.Second {
				now += time.Second
				st.Source.Waits += int64(percent)
				st.Source.YesTx += 2 * int64(percent)
				st.Source.Waited += time.Duration(percent) * 10 * time.Millisecond
				m.observe(&st, now)
			}
			got = append(got, m.reported.Percent)
			if w := m.reported; w.Percent == 90 && (w.Rate != 180 || w.Mean != 10*time.Millisecond) {
				t.Errorf("%s: %+v", name, w)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
