package raftfsm

import (
	"reflect"
	"testing"

	"ha/internal/coded"
	"ha/internal/history"
	"ha/mysqlctl/gtid"
)

func TestOnlyAResetForksTheHistoryAndOnlyOnce(t *testing.T) {
	for _, level := range []int{levelBreaks, LevelBackups} {
		for code, want := range map[string]int{coded.CodeGTIDReset: 2, coded.CodeUnlogged: 1} {
			p := newBreak(t, code)
			p.m.State.Level = level
			for _, loading := range []bool{true, false} {
				p.apply(Command{Kind: CmdBreak, Break: &Break{ID: "1", Code: code, Loading: loading}})
			}
			s := &p.m.State
			if line := s.Line(); len(line) != want || !line.Current().Fork.IsEmpty() || level < LevelBackups && s.Histories != nil {
				t.Errorf("level %d, %s: line %+v, stored %+v", level, code, line, s.Histories)
			}
		}
	}
}

func TestPromotionsThatForkTheHistory(t *testing.T) {
	had, less := gtid.MustParse("0-1-9"), gtid.MustParse("0-1-7")
	for name, c := range map[string]struct {
		k     int
		cmd   Command
		forks bool
	}{
		"ordinary":                   {1, Command{Floor: had}, false},
		"lossy":                      {1, Command{Floor: less, Lossy: true}, true},
		"asynchronous, nothing lost": {0, Command{Floor: had}, false},
		"asynchronous, shrunk":       {0, Command{Floor: less}, true},
	} {
		m := Machine{State{Cluster: "c", Level: LevelBackups, K: c.k, Primary: "a", Checkpoints: []Checkpoint{{"a", had}}}}
		mutation{&m.State}.forkAtPromotion(c.cmd)
		h := m.State.Line().Current()
		if forked := h.Cause == history.Failover && h.Parent == history.First("c").ID && h.Fork.Equal(less); forked != c.forks {
			t.Errorf("%s: %+v", name, h)
		}
		var restored Machine
		if text, _ := m.Snapshot(); restored.Restore(text) != nil || !reflect.DeepEqual(restored.State.Line(), m.State.Line()) {
			t.Errorf("%s: a snapshot changes the line to %+v", name, restored.State.Line())
		}
	}
}

func TestDivergedArchiveForksTheHistoryOnce(t *testing.T) {
	p := newBreak(t, "")
	r := p.v.Nodes[0].Report
	r.Integrity, r.Backups = nil, &BackupReport{Diverged: p.m.State.Line().Current().ID}
	p.settle()
	if line := p.m.State.Line(); len(line) != 2 || line.Current().Cause != history.Rollback {
		t.Errorf("%+v", line)
	}
}

func TestStoreThatIsAheadForksTheHistoryOnce(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(*Mark)
		histories int
	}{
		"the present":         {func(*Mark) {}, 1},
		"an earlier epoch":    {func(m *Mark) { m.PromotedAt, m.Executed = 1, gtid.Set{} }, 1},
		"GTIDs used again":    {func(m *Mark) { m.PromotedAt = 1 }, 2},
		"a forgotten history": {func(m *Mark) { m.History = "later" }, 2},
	} {
		p := newBreak(t, "")
		s, r := &p.m.State, p.v.Nodes[0].Report
		s.Floor, s.Checkpoints, r.Integrity = gtid.Set{}, []Checkpoint{{s.Primary, r.Executed}}, nil
		m := s.Mark()
		c.change(&m)
		for range 2 {
			r.Backups = &BackupReport{Diverged: s.Line().Current().ID, Stored: &m}
			p.settle()
		}
		if len(s.Line()) != c.histories || !s.Continues(m) {
			t.Errorf("%s: %+v", name, s.Line())
		}
	}
}
