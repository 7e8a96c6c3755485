package raftfsm

import (
	"testing"
	"time"

	"ha/internal/coded"
)

func TestOnlyFailedWritesShortenTheWait(t *testing.T) {
	for _, c := range []struct {
		code     string
		waiting  time.Duration
		replaced bool
	}{
		{coded.CodeDiskFull, 0, false},
		{coded.CodeDiskFull, 150 * time.Millisecond, true},
		{coded.CodeReadOnlyFS, 150 * time.Millisecond, true},
		{coded.CodeDiskWait, time.Second, true},
		{coded.CodeDiskStall, time.Second, false},
	} {
		s, v := healthyThree(t)
		s.K, s.Ackers = 1, []Acker{{Node: "b", ServerUUID: uuidB}}
		r := v.Node(s.Primary).Report
		r.Problems, r.WaitingFor = []Problem{{Code: c.code, For: 100 * time.Millisecond}}, c.waiting
		if why := newDecider(&s, &v).failover.diskFailure(r); (why.text != "") != c.replaced {
			t.Errorf("%s, with commits waiting for %v: %q", c.code, c.waiting, why.text)
		}
	}
}
