package node

import (
	"context"
	"errors"
	"testing"

	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// resettable is a log that records whether it was reset.
type resettable struct {
	WitnessLog
	reset bool
}

func (*resettable) Fill(*raftfsm.Report)                               {}
func (*resettable) Position() (gtid.Set, string)                       { return gtid.Set{}, "" }
func (*resettable) Seal() error                                        { return nil }
func (*resettable) TruncateStale(gtid.Set, string, func() error) error { return nil }
func (*resettable) Follow(context.Context, raftfsm.Source, bool) error { return nil }
func (l *resettable) Reset(gtid.Set) error                             { l.reset = true; return nil }

// An order of a past epoch does not reset the log, on which a later epoch may depend.
func TestLateOrderKeepsTheLog(t *testing.T) {
	inBubble(t, func(b *bench) {
		log := &resettable{}
		b.cfg.Mysqld, b.cfg.WitnessLog = nil, log
		n, err := New(b.cfg)
		if err != nil {
			b.t.Fatal(err)
		}
		defer n.Close()
		b.co.grant.Epoch = 2
		o := raftfsm.Order{Token: raftfsm.Token{Epoch: 1}, Op: raftfsm.OpFollow, Source: &raftfsm.Source{}, Discard: true}
		if err := n.exec.dispatchWitness(b.t.Context(), o, &raftfsm.Answer{}); err == nil || log.reset {
			b.t.Errorf("the log was reset: %t (%v)", log.reset, err)
		}
	})
}

// truncatable is a log that counts how often its leftovers were removed.
type truncatable struct {
	resettable
	truncations int
}

func (*truncatable) Verified(context.Context) error { return nil }

func (l *truncatable) TruncateStale(gtid.Set, string, func() error) error {
	l.truncations++
	return nil
}

// A witness keeps what it has from the primary, which may have the GTIDs of other servers, even after a restart.
func TestWitnessTruncatesOnlyForAnotherPrimary(t *testing.T) {
	inBubble(t, func(b *bench) {
		log := &truncatable{}
		b.cfg.Mysqld, b.cfg.WitnessLog = nil, log
		for i, step := range []struct {
			order       raftfsm.Order
			truncations int
		}{
			{raftfsm.Order{Op: raftfsm.OpFollow, Source: &raftfsm.Source{UUID: "a"}}, 1},
			{raftfsm.Order{Op: raftfsm.OpFollow, Source: &raftfsm.Source{UUID: "a"}}, 1},
			{raftfsm.Order{Op: raftfsm.OpSeal, UUID: "a"}, 1},
			{raftfsm.Order{Op: raftfsm.OpSeal, UUID: "b"}, 2},
			{raftfsm.Order{Op: raftfsm.OpFollow, Source: &raftfsm.Source{UUID: "b"}}, 3},
			{raftfsm.Order{Op: raftfsm.OpSeal, UUID: "a"}, 4},
		} {
			n, err := New(b.cfg)
			if err != nil {
				b.t.Fatal(err)
			}
			err = errors.Join(n.exec.dispatchWitness(b.t.Context(), step.order, &raftfsm.Answer{}), n.Close())
			if err != nil || log.truncations != step.truncations {
				b.t.Fatalf("step %d: %d truncations, want %d (%v)", i, log.truncations, step.truncations, err)
			}
		}
	})
}
