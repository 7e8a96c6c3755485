package raftfsm

import (
	"fmt"
	"reflect"
	"strconv"
	"time"
)

// Agents of two releases run in one cluster while it is upgraded. Each applies the
// same entries, and all have to come to the same state: what an older one does not know
// is not committed. So the state has a level. A kind of command, a field of one or of the
// state, or another way of applying them belongs to the level of the release that brings
// it, and is used only once that level is in force: fields say so by their tag, as in
//
//	Since int64 `json:"since,omitempty" level:"2"`
//
// kinds in kindLevels, and [Machine.Apply] and [Decide] ask [State.At]. A level is put in
// force when every member has said that it understands it (Report.Level), and never
// taken back.

// The levels.
const (
	levelFirst = 1
	// LevelToday is the highest that this release understands.
	LevelToday = 3
	// levelVoid is from when on transactions are told apart that change no row (void.go).
	levelVoid = 2
	// levelOutside is from when on a cluster can follow an outside source.
	levelOutside = 2
	// levelMaintenance is from when on a person can have a node.
	levelMaintenance = 2
	// levelPages is from when on agents keep pages for each other.
	levelPages = 2
	// levelPassOn is from when on a candidate can receive the end of the log from a replica.
	levelPassOn = 3
	// levelTyped is from when on events, epoch records and reports have a field for every fact
	// that programs use.
	levelTyped = 3
	// LevelKeepsLog is from when on a witness can keep the log.
	LevelKeepsLog = 2
	// LevelFollower is from when on members can be followers.
	LevelFollower = 2
)

// levelCalm is for how long all agents have to have run without a new start before the
// level is raised: an upgrade that goes wrong at once can be taken back.
const levelCalm = 10 * time.Second

// kindLevels are the kinds of commands that the first release does not know. CmdLevel
// itself is committed below its level: all have said that they know it.
var kindLevels = map[Kind]int{CmdOutside: levelOutside, CmdCutover: levelOutside, CmdHandBack: levelOutside, CmdMaintain: levelMaintenance, CmdPage: levelPages, CmdBreak: levelBreaks, CmdGaps: levelBreaks}

// At says whether a level is in force.
func (s *State) At(level int) bool { return max(s.Level, levelFirst) >= level }

// setLevel puts a level in force.
func (s *State) setLevel(c Command) string {
	if s.At(c.Level) {
		return "unchanged"
	}
	s.Level = c.Level
	return ""
}

// Needs gives the lowest level at which a command may be committed.
func (c Command) Needs() int {
	if c.Kind == CmdLevel || c.Kind == CmdFound {
		return levelFirst // who is there understands it
	}
	return max(levelFirst, kindLevels[c.Kind], c.Cause.level(), needs(reflect.ValueOf(c)))
}

// needs is the highest level of the fields that are set.
func needs(v reflect.Value) int {
	most := 0
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			most = needs(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			most = max(most, needs(v.Index(i)))
		}
	case reflect.Struct:
		if v.Type().PkgPath() != reflect.TypeFor[Command]().PkgPath() {
			return 0
		}
		for i := range v.NumField() {
			f, value := v.Type().Field(i), v.Field(i)
			if value.IsZero() {
				continue
			}
			if tag := f.Tag.Get("level"); tag != "" {
				level, err := strconv.Atoi(tag)
				if err != nil {
					panic(fmt.Sprintf("level of %s.%s: %v", v.Type(), f.Name, err))
				}
				most = max(most, level)
			}
			most = max(most, needs(value))
		}
	}
	return most
}

// commonLevel is the highest level that all members understand. A member that has not
// reported to this coordinator counts as the first release.
func commonLevel(s *State, v *View) int {
	level := LevelToday
	for _, m := range s.Members {
		r := v.Node(m.ID).Report
		if r == nil {
			return levelFirst
		}
		level = min(level, max(r.Level, levelFirst))
	}
	return level
}

// raiseLevel puts a higher level in force once all agents, absent ones too, understand it.
func (d *decider) raiseLevel() bool {
	if d.s.At(LevelToday) {
		return false
	}
	level := commonLevel(d.s, d.v)
	if d.s.At(level) {
		return false
	}
	for _, m := range d.s.Members {
		n := d.v.Node(m.ID)
		if !d.fresh(n) { // who is away may come back as it was before
			return false
		}
		if n.RunFor < levelCalm {
			d.recheck(levelCalm - n.RunFor)
			return false
		}
	}
	d.commit(Command{Kind: CmdLevel, Level: level})
	return true
}
