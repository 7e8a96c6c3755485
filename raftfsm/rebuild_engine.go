package raftfsm

import (
	"fmt"
	"slices"

	"ha/internal/coded"
)

// Engine is a method of making a physical copy.
type Engine string

// EngineClone is MySQL's CLONE: the recipient's server fetches the data from the donor's. With the other
// engines a tool reads the data on the donor's host, and the agents stream its output.
const (
	EngineClone         Engine = "clone"
	EngineXtraBackup    Engine = "xtrabackup"
	EngineMariaDBBackup Engine = "mariadb-backup"
)

// EngineReplay stands for filling an empty member by replicating from the first binary log. The primary reports
// this pseudo-engine as unavailable if its binary logs do not hold all data.
const EngineReplay Engine = "replay"

// Engines lists all engines in order of preference.
var Engines = []Engine{EngineClone, EngineXtraBackup, EngineMariaDBBackup}

// Streams reports whether the engine is a tool whose output the agents stream.
func (e Engine) Streams() bool { return e != "" && e != EngineClone }

// EngineReport says whether a host can use a copy engine, such as xtrabackup.
type EngineReport struct {
	Engine      Engine `json:"engine"`
	Unavailable string `json:"no,omitempty"` // why the host cannot use the engine; empty if it can
	// SkippedTables names the tables on this host whose rows the engine does not copy.
	SkippedTables string `json:"leaves,omitempty"`
	// Inapplicable means that the engine is for another kind of server, so it is never tried by default.
	Inapplicable bool `json:"inapplicable,omitempty"`
}

// KnowsCopyTools reports whether the agent has looked for its copy tools. It has not right after its start.
func (r *Report) KnowsCopyTools() bool {
	return slices.ContainsFunc(r.Engines, func(e EngineReport) bool { return e.Engine.Streams() && slices.Contains(Engines, e.Engine) })
}

// defaultEngines returns the engines to try for a recipient, in order of preference. The primary's report counts
// too, because a recipient that has just started may not have reported its engines.
func defaultEngines(s *State, v *View, recipient NodeID) []Engine {
	engines := slices.Clone(Engines)
	for _, r := range []*Report{v.Node(s.Primary).Report, v.Node(recipient).Report} {
		if r == nil {
			continue
		}
		for _, have := range r.Engines {
			if i := slices.Index(engines, have.Engine); have.Inapplicable && i >= 0 && len(engines) > 1 {
				engines = slices.Delete(engines, i, i+1)
			}
		}
	}
	return engines
}

// checkDatadir returns why a recipient cannot receive a copy made with an engine.
func checkDatadir(m Member, r *Report, e Engine) Refusal {
	if r.NoCopy != "" {
		return Refusal{Code: coded.CodePlace, Text: "cannot replace the data of " + m.Name + ": " + r.NoCopy}
	}
	return checkEngine(m, r, e)
}

// checkEngine returns why a host cannot copy with an engine.
func checkEngine(m Member, r *Report, e Engine) Refusal {
	why := "its agent does not report support for that tool"
	if !r.KnowsCopyTools() {
		why += "; if it has just started, try again in a few seconds"
	}
	if !e.Streams() {
		e, why = EngineClone, ""
	}
	reported := false
	for _, have := range r.Engines {
		if have.Engine == e && (!reported || have.Unavailable != "") {
			why, reported = have.Unavailable, true
		}
	}
	if why == "" {
		return Refusal{}
	}
	return Refusal{Code: coded.CodeNoEngine, Text: fmt.Sprintf("%s cannot copy with %s: %s", m.Name, e, why)}
}

// cloneIncompatibility returns why CLONE does not work between two versions. An unknown version is accepted,
// because CLONE checks again.
func cloneIncompatibility(from, to string) string {
	switch {
	case from == "" || to == "":
		return ""
	case CompareVersions(from, to) != 0:
		return "CLONE needs the same series"
	case CompareVersions(from, "8.0") < 0 || CompareVersions(from, "8.0") == 0 && min(patchVersion(from), patchVersion(to)) < 17:
		return "CLONE needs MySQL 8.0.17 or later"
	case CompareVersions(from, "8.0") == 0 && min(patchVersion(from), patchVersion(to)) < 37 && patchVersion(from) != patchVersion(to):
		return "before 8.0.37 CLONE needs equal MySQL versions on both servers"
	}
	return ""
}

// streamIncompatibility returns why a backup tool cannot copy data between two MySQL versions, or "".
func streamIncompatibility(from, to string) string {
	switch {
	case from == "" || to == "":
		return ""
	case CompareVersions(from, to) != 0:
		return "a copy of another series cannot be prepared by the backup tool"
	case patchVersion(to) < patchVersion(from) && cloneIncompatibility(from, to) != "":
		return "an older server cannot open the data of a newer one"
	}
	return ""
}

// notClonedAdvice tells the operator what to do about tables that CLONE skips.
const notClonedAdvice = ". Convert them to InnoDB (ALTER TABLE … ENGINE=InnoDB), or copy with xtrabackup"

// checkCloneComplete refuses CLONE if it would skip rows of the member's tables.
func checkCloneComplete(m Member, r *Report) Refusal {
	for _, e := range r.Engines {
		if e.Engine == EngineClone && e.SkippedTables != "" {
			return Refusal{
				Code: coded.CodeNotCloned,
				Text: fmt.Sprintf("CLONE copies InnoDB only, and would leave these tables of %s without their rows: %s", m.Name, e.SkippedTables),
			}
		}
	}
	return Refusal{}
}
