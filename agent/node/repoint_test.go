package node

import (
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func TestSkipBacklog(t *testing.T) {
	for _, tt := range []struct {
		name, channel, keep string
		stuck, discards     bool
	}{
		{"a backlog that the new source has", "old", "0-1-20", true, true},
		{"a backlog that is applied in time", "old", "0-1-20", false, false},
		{"transactions that the new source may lack", "old", "0-1-19", true, false},
		{"a repeated order", "new", "0-1-20", true, false},
		{"a server that keeps its relay log", "old", "", true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.md.Set(func(f *nodetest.State) {
					f.Source.Host, f.Executed, f.Received, f.Hang["Drain"] = tt.channel, gtid.MustParse("0-1-10"), gtid.MustParse("0-1-20"), tt.stuck
				})
				b.mustOrder(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpFollow, Source: source("new"), Ack: true, Keep: gtid.MustParse(tt.keep)})
				if b.md.Did("DiscardReceived") != tt.discards || !b.md.Did("Follow") {
					b.t.Errorf("effects: %s", b.md.Effects())
				}
			})
		})
	}
}

// MariaDB needs just over a second to stop receiving from a primary whose host is gone.
func TestSlowSealIsNotRetried(t *testing.T) {
	inBubble(t, func(b *bench) {
		const takes = 1100 * time.Millisecond
		b.md.Set(func(f *nodetest.State) { f.Version, f.SealFor = "10.11.18-MariaDB", takes })
		b.up()
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("old"), Ack: true})
		b.within(time.Second, "a report of the flavor", func() bool { return b.co.last().Flavor.SlowSeal })
		began := time.Now()
		b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal})
		if took := time.Since(began); took > takes+10*time.Millisecond || b.md.Did("KillClients") {
			b.t.Errorf("the seal took %s: %s", took, b.md.Effects())
		}
	})
}
