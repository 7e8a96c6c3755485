package raftfsm

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// storedFields collects the JSON paths of a type's fields, with the level at which each may be used.
func storedFields(typ reflect.Type, path string, into map[string]string) {
	for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
		typ = typ.Elem()
	}
	if typ.Kind() != reflect.Struct || typ.PkgPath() != reflect.TypeFor[State]().PkgPath() {
		return
	}
	for i := range typ.NumField() {
		f := typ.Field(i)
		if f.Anonymous {
			storedFields(f.Type, path, into)
			continue
		}
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		at := path + "." + name
		into[at] = f.Tag.Get("level")
		if into[at] != "" && !strings.Contains(options, "omit") {
			into[at] += " and always written"
		}
		storedFields(f.Type, at, into)
	}
}

// TestFieldsHaveLevels compares the replicated fields with those that each release knows. A field has the
// level of the release that introduced it, and is not written below that level.
func TestFieldsHaveLevels(t *testing.T) {
	now := map[string]string{}
	storedFields(reflect.TypeFor[Command](), "command", now)
	storedFields(reflect.TypeFor[State](), "state", now)
	since := map[string]int{}
	for level := LevelCurrent - 1; level >= levelFirst; level-- {
		text, err := os.ReadFile(fmt.Sprintf("testdata/levels/%d.fields", level))
		if err != nil {
			t.Fatal(err)
		}
		released := strings.Fields(string(text))
		if len(released) < 100 {
			t.Fatalf("only %d fields at level %d", len(released), level)
		}
		for _, path := range released {
			since[path] = level
			if _, there := now[path]; !there {
				t.Errorf("%s is gone: agents of level %d write and read it", path, level)
			}
		}
	}
	for path, tag := range now {
		level := cmp.Or(since[path], LevelCurrent)
		want, inherited := strconv.Itoa(level), false
		if level == levelFirst {
			want = ""
		}
		for up := path; level > levelFirst && !inherited && strings.Contains(up, "."); {
			up = up[:strings.LastIndex(up, ".")]
			inherited = now[up] == want // nested in a field of that level
		}
		if tag != want && !inherited {
			t.Errorf("%s belongs to level %d: it needs `level:%q` and omitempty, and has %q", path, level, want, tag)
		}
	}
}

func TestCommandLevel(t *testing.T) {
	for _, tt := range []struct {
		name string
		c    Command
		want int
	}{
		{"no new field", Command{Kind: CmdAcks, Ackers: []Acker{{Node: "a"}}}, 1},
		{"a new field", Command{Kind: CmdPolicy, Level: 2}, 2},
		{"raising it", Command{Kind: CmdLevel, Level: 2}, 1},
		{"bootstrap", Command{Kind: CmdBootstrap, Level: 2, Policy: &Policy{}}, 1},
	} {
		if got := tt.c.MinLevel(); got != tt.want {
			t.Errorf("%s: level %d, want %d", tt.name, got, tt.want)
		}
	}
}

// The level is raised only once every member, including absent ones, has reported that it supports the level,
// and has run for a while without a restart.
func TestLevelIsRaised(t *testing.T) {
	state := func() State {
		return State{Cluster: "x", Version: 7, Phase: PhaseSettled, Epoch: 1, Primary: "a", Policy: DefaultPolicy(),
			Members: []Member{{ID: "a", Name: "a", ServerUUID: "ua"}, {ID: "w", Name: "w", Witness: true}}}
	}
	view := func(change func(w *NodeView)) View {
		v := View{Self: "a", Leading: time.Hour, PhaseAge: time.Hour}
		for _, id := range []NodeID{"a", "w"} {
			v.Nodes = append(v.Nodes, NodeView{ID: id, RunFor: time.Minute, CheckpointAge: time.Second, Voter: true,
				Report: &Report{Node: id, Level: 2, Mysqld: MysqldNone}})
		}
		v.Nodes[0].Report.Mysqld, v.Nodes[0].Report.ServerUUID, v.Nodes[0].Report.Token.Epoch = MysqldRunning, "ua", 1
		if change != nil {
			change(&v.Nodes[1])
		}
		return v
	}
	for _, tt := range []struct {
		name   string
		change func(w *NodeView)
		want   bool
	}{
		{"all understand it", nil, true},
		{"one is older", func(w *NodeView) { w.Report.Level = 0 }, false},
		{"one has not reported", func(w *NodeView) { w.Report = nil }, false},
		{"one is away and may come back older", func(w *NodeView) { w.Age = time.Minute }, false},
		{"one has just been started", func(w *NodeView) { w.RunFor = time.Second }, false},
	} {
		s := state()
		d := Decide(s, view(tt.change))
		raised := slices.ContainsFunc(d.Commit, func(c Command) bool { return c.Kind == CmdLevel })
		if raised != tt.want {
			t.Errorf("%s: raised %v, want %v (%+v)", tt.name, raised, tt.want, d)
		}
		if !raised {
			continue
		}
		m := Machine{State: s}
		if r := m.Apply(9, d.Commit[0]); r.Dropped != "" || m.State.Level != 2 || len(m.State.Events) != 1 {
			t.Errorf("applied: %+v, %+v", r, m.State)
		}
		if d := Decide(m.State, view(nil)); len(d.Commit) > 0 {
			t.Errorf("raised again: %+v", d.Commit)
		}
	}
}

func TestUpgradeToLevel5IsDated(t *testing.T) {
	s := State{Level: 3}
	for _, c := range []Command{{Level: 4, At: 10}, {Level: 5, At: 20}, {Level: 6, At: 30}} {
		mutation{State: &s}.setLevel(c)
	}
	if s.UpgradedAt != 20 {
		t.Errorf("upgraded at %d", s.UpgradedAt)
	}
}
