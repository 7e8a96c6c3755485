// This file defines the feature levels for rolling upgrades of ha, and raises the level once all agents support it.

package raftfsm

import (
	"fmt"
	"reflect"
	"strconv"
	"time"
)

// During an upgrade, agents of two releases run in one cluster. All apply the same entries and must reach the
// same state, so nothing may be committed that an older agent does not know. The state therefore has a level.
// A new kind of command, a new field of a command or of the state, or a new way of applying them belongs to
// the level of the release that introduces it, and is used only once that level is enabled. Fields declare
// their level in a tag:
//
//	Since int64 `json:"since,omitempty" level:"2"`
//
// Kinds declare it in kindLevels, and [Machine.Apply] and [Decide] check [State.At]. A level is enabled when
// every member has reported that it supports it (Report.Level), and is never lowered.

// The feature levels of the replicated state.
const (
	levelFirst = 1
	// LevelCurrent is the highest level that this release supports.
	LevelCurrent = 5
	// levelNoOps is the first level at which no-op transactions are recognized (replication_noop.go).
	levelNoOps = 2
	// levelExternal is the first level at which a cluster can replicate from an external source.
	levelExternal = 2
	// levelMaintenance is the first level at which a node can be put under maintenance.
	levelMaintenance = 2
	// levelRecords is the first level at which agents can store shared records in the replicated state.
	levelRecords = 2
	// levelRelay is the first level at which a failover candidate can fetch missing transactions from a replica.
	levelRelay = 3
	// levelTyped is the first level at which events, epoch records and reports have fields for everything that older
	// releases parse from their texts.
	levelTyped = 3
	// LevelKeepsLog is the first level at which a witness can store the binary log and acknowledge commits.
	LevelKeepsLog = 2
	// LevelDataOptions is the level from which the primary records the options with which its data were created.
	LevelDataOptions = 5
	// LevelRecomputed is the first level at which every agent notices a statement that can give other rows on each server.
	LevelRecomputed = 5
	// LevelFollower is the first level at which members can be followers.
	LevelFollower = 2
)

// levelStablePeriod is how long all agents must have run without a restart before the level is raised, so
// that an upgrade that fails immediately can be rolled back.
const levelStablePeriod = 10 * time.Second

// kindLevels gives the feature level of each kind of command that was added after the first release. CmdLevel is
// not listed, because it has to be committed before the level that it enables.
var kindLevels = map[Kind]int{
	CmdExternal:     levelExternal,
	CmdCutover:      levelExternal,
	CmdHandBack:     levelExternal,
	CmdMaintain:     levelMaintenance,
	CmdSharedRecord: levelRecords,
	CmdBreak:        levelBreaks,
	CmdGaps:         levelBreaks,
	CmdFinal:        levelFinal,
	CmdUnacked:      levelUnacked,
	CmdRollback:     LevelBackups,
}

// At reports whether the cluster has enabled the given feature level.
func (s *State) At(level int) bool { return max(s.Level, levelFirst) >= level }

func (s mutation) setLevel(c Command) string {
	if s.At(c.Level) {
		return "unchanged"
	}
	if !s.At(LevelRecomputed) && c.Level >= LevelRecomputed {
		s.UpgradedAt = c.At
	}
	s.Level = c.Level
	return ""
}

// MinLevel returns the lowest level at which a command may be committed.
func (c Command) MinLevel() int {
	if c.Kind == CmdLevel || c.Kind == CmdBootstrap {
		return levelFirst // these commands are proposed only if every member supports the level that they set
	}
	return max(levelFirst, kindLevels[c.Kind], c.Cause.level(), fieldLevel(reflect.ValueOf(c)))
}

// fieldLevel returns the highest `level` tag among the non-zero fields of v and of the structs within it.
func fieldLevel(v reflect.Value) int {
	highest := 0
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			highest = fieldLevel(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			highest = max(highest, fieldLevel(v.Index(i)))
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
				highest = max(highest, level)
			}
			highest = max(highest, fieldLevel(value))
		}
	}
	return highest
}

// commonLevel returns the highest level that all members support. A member that has not reported to this
// coordinator is assumed to support only level 1.
func commonLevel(s *State, v *View) int {
	level := LevelCurrent
	for _, m := range s.Members {
		r := v.Node(m.ID).Report
		if r == nil {
			return levelFirst
		}
		level = min(level, max(r.Level, levelFirst))
	}
	return level
}

// raiseLevel enables a higher feature level once every member's agent is running and supports it.
func (d membershipPlanner) raiseLevel() bool {
	if d.s.At(LevelCurrent) {
		return false
	}
	level := commonLevel(d.s, d.v)
	if d.s.At(level) {
		return false
	}
	for _, m := range d.s.Members {
		n := d.v.Node(m.ID)
		if !d.fresh(n) { // an absent agent may come back with its old release
			return false
		}
		if n.RunFor < levelStablePeriod {
			d.recheck(levelStablePeriod - n.RunFor)
			return false
		}
	}
	d.commit(Command{Kind: CmdLevel, Level: level})
	return true
}
