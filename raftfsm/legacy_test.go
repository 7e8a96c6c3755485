package raftfsm

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"testing"
)

// Release 05f16fe parses these texts. If this test fails, restore the text; do not change the test.
func TestLegacyTexts(t *testing.T) {
	for _, tt := range [][2]string{
		{MysqldExitedText, "mysqld exited"},
		{StartFailedText(errors.New("x")), "start mysqld: x"},
		{StartFailedText(errors.New("start mysqld: x")), "start mysqld: x"},
		{fmt.Sprintf(LeftBehindFormat, "1-a"), "HA-LEFT-BEHIND 1-a: the group was recovered without this node"},
		{ClosingText(3, ": x"), "epoch 3 is being closed: x"},
		{DonorText("n2"), "is being copied to n2"},
		{ProgressText("copy", 40, "1 GB"), "copy 40 % of 1 GB"},
	} {
		if tt[0] != tt[1] {
			t.Errorf("%q, want %q", tt[0], tt[1])
		}
	}
	for want, got := range map[string]reason{
		"a failover was asked for":                                                failoverRequested,
		"switchover to n1":                                                        switchoverTo("n1"),
		"n1 is read-only: its agent fenced it":                                    fenced("n1"),
		"nothing was heard of n1, by its replicas neither":                        unreachable("n1"),
		"nothing was heard of n1 for longer than its lease":                       leaseExpired("n1"),
		"n1 was lost while it was being promoted":                                 lostInPromotion("n1"),
		"the disk of n1 is not well (HA-DISK-FULL)":                               diskFailed("n1", "HA-DISK-FULL"),
		"mysqld of n1 hangs":                                                      mysqldHangs("n1", false),
		"mysqld of n1 hangs while it is being promoted":                           mysqldHangs("n1", true),
		"mysqld of n1 died while it was being promoted":                           mysqldDied("n1", true, false),
		"mysqld of n1 is gone, and answered commits that nobody had acknowledged": mysqldDied("n1", false, true),
	} {
		if got.text != want || DecodeCause("", want) != got.cause {
			t.Errorf("%+v, want %q, which is decoded as %q", got, want, DecodeCause("", want))
		}
	}
}

// The texts of events are pinned, and decode to the fields that level 3 stores.
func TestLegacyEventTexts(t *testing.T) {
	for _, tt := range []struct {
		k            int
		c            Command
		text, level3 string
	}{
		{0, Command{Kind: CmdMember, Member: &Member{ID: "x", Name: "n9"}}, "n9 joined", ""},
		{0, Command{Kind: CmdRemoveMember, Node: "b", Why: "gone"}, "n2 was forgotten: gone", ""},
		{0, Command{Kind: CmdRevoke, Why: "switchover to n2", Cause: CauseSwitchover}, "closing epoch 4: switchover to n2", ""},
		{1, Command{Kind: CmdPromote}, "promoting n1 for epoch 4, one acknowledgement of n2, n3", ""},
		{0, Command{Kind: CmdPromote, Lossy: true}, "promoting n1 for epoch 4, no acknowledgements (async); the epoch before it was not closed: acknowledged rows may be lost", ""},
		{0, Command{Kind: CmdSettle}, "n1 is the primary of epoch 4", ""},
		{2, Command{Kind: CmdAcks, Why: "x"}, "2 acknowledgement of n2, n3: x", ""},
		{0, Command{Kind: CmdRequest, Request: &Request{Kind: RequestSwitchover, Target: "b"}}, "switchover asked for to n2", ""},
		{0, Command{Kind: CmdRequest, Request: &Request{Kind: RequestFailover, AllowLoss: true}}, "failover asked for, a loss of rows accepted", ""},
		{0, Command{Kind: CmdRequest, Why: "x"}, "switchover given up: x", ""},
	} {
		event := func(level int) Event {
			s := State{Level: level, Epoch: 4, Primary: "a", K: tt.k, Ackers: []Acker{{Node: "b"}, {Node: "c"}}, Cause: tt.c.Cause,
				Members: []Member{{ID: "a", Name: "n1"}, {ID: "b", Name: "n2"}, {ID: "c", Name: "n3"}}, Request: &Request{Kind: RequestSwitchover, Target: "b"}}
			s.recordEvent(1, &s, tt.c)
			return s.Events[0]
		}
		first, old, now := event(levelFirst), event(levelEventFields), event(levelTyped)
		if first.Text != tt.text || old.Text != tt.text || now.Text != cmp.Or(tt.level3, tt.text) {
			t.Errorf("%q, %q and %q, want %q", first.Text, old.Text, now.Text, tt.text)
		}
		if level := fieldLevel(reflect.ValueOf(old)); level > levelEventFields {
			t.Errorf("%+v has a field of level %d", old, level)
		}
		old = old.Decoded()
		old.Text, now.Text = "", ""
		if !reflect.DeepEqual(old, now) || !reflect.DeepEqual(now.Decoded(), now) {
			t.Errorf("%q is decoded as %+v, want %+v", tt.text, old, now)
		}
	}
}

// An agent of level 2 treats any cause as a crash.
func TestNewCausesNeedLevel3(t *testing.T) {
	for level, want := range map[int]Cause{levelCodes: "", levelTyped: CauseFenced} {
		d := newDecider(&State{Level: level}, nil)
		d.revoke(fenced("n1"))
		if c := d.out.Commit[0]; c.Cause != want || want != "" && c.MinLevel() != levelTyped {
			t.Errorf("level %d: %+v", level, c)
		}
	}
}
