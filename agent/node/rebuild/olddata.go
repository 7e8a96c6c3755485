// This file decides whether replaced data must be kept although the GTID sets are equal.

package rebuild

import (
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/xtra"
)

// reasonToKeep returns why the data that a rebuild replaced must be kept, or "". They may hold rows that were never
// in a binary log, so they are kept until the new data match the primary, and for good if a difference is known.
func reasonToKeep(p xtra.Place, old xtra.Replaced) string {
	why := knownDifference(p, old)
	if why == "" && AwaitsComparison(p.DataDir) {
		why = "some of their rows may be in no binary log; the old data are removed once the rebuilt server is verified to match the primary"
	}
	return why
}

// knownDifference describes a known or suspected difference between the old data and the rebuilt data, or returns "".
func knownDifference(p xtra.Place, old xtra.Replaced) string {
	if mark, marked := datadir.ReadUnverified(p.Old()); marked {
		return "the old data were never verified to match the primary (" + mark.String() + ")"
	}
	if suspicion, found := datadir.ReadSuspicion(p.Old()); found {
		return "the node may have had rows that the primary lacks (" + suspicion.Why + ")"
	}
	if old.Unlogged {
		if only := p.OnlyOld(); len(only) > 0 {
			return "the old data have tables that were created without binary logging, and that the copy lacks: " + abbreviateTables(only)
		}
	}
	return ""
}

// AwaitsComparison reports whether a rebuild's old data are kept until the new data are compared with the primary.
func AwaitsComparison(dataDir string) bool {
	p := xtra.Place{DataDir: dataDir}
	old, there := p.Replaced()
	if !there || p.Compared() {
		return false
	}
	hadUnloggedRows := old.Unlogged || mysqlctl.UnloggedHistory(p.Old())
	return hadUnloggedRows && knownDifference(p, old) == ""
}

// mayRemove reports whether this server has everything that the replaced data held.
func (rb *Rebuilder) mayRemove(old xtra.Replaced) bool {
	return rb.holdsAll(old) && reasonToKeep(rb.place, old) == ""
}
