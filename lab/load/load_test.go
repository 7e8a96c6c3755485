package load

import (
	"testing"
	"time"
)

func at(ms int) time.Time { return time.UnixMilli(1_000_000 + int64(ms)) }

func TestGap(t *testing.T) {
	var acks []Ack
	for _, ms := range []int{0, 10, 500, 510, 700} {
		acks = append(acks, Ack{At: at(ms)})
	}
	for _, tt := range []struct{ from, to, want int }{
		{0, 1000, 490}, {505, 1000, 190}, {0, 5, 10}, {100, 200, 490}, {800, 900, 0},
	} {
		if got := Gap(acks, at(tt.from), at(tt.to)); got != time.Duration(tt.want)*time.Millisecond {
			t.Errorf("%d to %d: %s, want %d ms", tt.from, tt.to, got, tt.want)
		}
	}
}

func TestWorstWriter(t *testing.T) {
	acks := []Ack{
		{First: at(0), Sent: at(0), At: at(90)},
		{First: at(100), Sent: at(480), At: at(500)}, // it was refused before
		{First: at(495), Sent: at(495), At: at(505)},
	}
	for _, tt := range []struct{ from, to, want int }{{0, 1000, 400}, {95, 99, 0}, {50, 99, 90}, {500, 1000, 10}, {600, 700, 0}} {
		if got := WorstWriter(acks, at(tt.from), at(tt.to)); got != time.Duration(tt.want)*time.Millisecond {
			t.Errorf("%d to %d: %s, want %d ms", tt.from, tt.to, got, tt.want)
		}
	}
}
