package rebuild

import (
	"os"
	"path/filepath"
	"strings"

	"ha/mysqlctl"
	"ha/xtra"
)

// doubt says why data that a copy replaced may hold rows that it lacks, though it has all
// their transactions; empty: GTIDs tell all of them. Such data are removed only once the copy
// has been compared with the primary's, and never if they are known to be others.
func doubt(p xtra.Place, old xtra.Replaced) string {
	why := others(p, old)
	if why == "" && AwaitsComparison(p.DataDir) {
		why = "some of their rows may be in no binary log: they go once the copy was compared with the primary's data and is equal"
	}
	if why != "" {
		why += "; if nobody needs them: rm -r " + p.Old()
	}
	return why
}

// others says that replaced data are known to hold what the copy lacks.
func others(p xtra.Place, old xtra.Replaced) string {
	if text, err := os.ReadFile(filepath.Join(p.Old(), xtra.UnverifiedFile)); err == nil {
		return "they were never proven to be the primary's (" + strings.TrimSpace(string(text)) + ")"
	}
	if old.Unlogged {
		if only := p.OnlyOld(); len(only) > 0 {
			return "they have tables that were made without the binary log, and that the copy lacks: " + someOf(only)
		}
	}
	return ""
}

// AwaitsComparison says that data which a copy replaced are kept until it was compared.
func AwaitsComparison(dataDir string) bool {
	p := xtra.Place{DataDir: dataDir}
	old, there := p.Replaced()
	return there && !p.Compared() && (old.Unlogged || mysqlctl.UnloggedHistory(p.Old())) && others(p, old) == ""
}

// mayGo says that this server has all that replaced data held.
func (rb *Rebuilder) mayGo(old xtra.Replaced) bool {
	return rb.holdsAll(old) && doubt(rb.place, old) == ""
}
