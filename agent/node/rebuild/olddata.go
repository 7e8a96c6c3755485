package rebuild

import (
	"os"
	"path/filepath"
	"strings"

	"ha/mysqlctl"
	"ha/xtra"
)

// reasonToKeep returns why the replaced data may hold rows that the copy lacks although it has all their GTIDs,
// or "". Such data are removed only after the copy has been compared with the primary, and never if
// they are known to differ.
func reasonToKeep(p xtra.Place, old xtra.Replaced) string {
	why := knownDifference(p, old)
	if why == "" && AwaitsComparison(p.DataDir) {
		why = "some of their rows may be in no binary log: they are removed once the copy is verified to match the primary"
	}
	if why != "" {
		why += "; if they are not needed: rm -r " + p.Old()
	}
	return why
}

// knownDifference describes what the replaced data are known to hold and the copy lacks, or returns "".
func knownDifference(p xtra.Place, old xtra.Replaced) string {
	if text, err := os.ReadFile(filepath.Join(p.Old(), xtra.UnverifiedFile)); err == nil {
		return "they were never verified to match the primary (" + strings.TrimSpace(string(text)) + ")"
	}
	if old.Unlogged {
		if only := p.OnlyOld(); len(only) > 0 {
			return "they have tables that were created without binary logging, and that the copy lacks: " + abbreviateTables(only)
		}
	}
	return ""
}

// AwaitsComparison reports whether replaced data are being kept until the copy has been compared.
func AwaitsComparison(dataDir string) bool {
	p := xtra.Place{DataDir: dataDir}
	old, there := p.Replaced()
	return there && !p.Compared() && (old.Unlogged || mysqlctl.UnloggedHistory(p.Old())) && knownDifference(p, old) == ""
}

// mayRemove reports whether this server has everything that the replaced data held.
func (rb *Rebuilder) mayRemove(old xtra.Replaced) bool {
	return rb.holdsAll(old) && reasonToKeep(rb.place, old) == ""
}
