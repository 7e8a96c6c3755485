// This file collects the GTIDs of a log as ranges.

package summary

import (
	"fmt"
	"strings"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// gtidRuns collects GTIDs as ranges of consecutive numbers, by UUID and tag.
type gtidRuns map[[2]string][][2]uint64

func (r *gtidRuns) add(h *binlog.TxHeader) {
	if *r == nil {
		*r = gtidRuns{}
	}
	key := [2]string{h.UUID, h.Tag}
	runs := (*r)[key]
	if _, inDomain := h.Domain(); inDomain { // it includes the earlier transactions of its server too
		(*r)[key] = append(runs[:0], [2]uint64{1, h.Number})
	} else if len(runs) > 0 && runs[len(runs)-1][1]+1 == h.Number {
		runs[len(runs)-1][1] = h.Number
	} else {
		(*r)[key] = append(runs, [2]uint64{h.Number, h.Number})
	}
}

func (r *gtidRuns) set() (gtid.Set, error) {
	var text strings.Builder
	for key, runs := range *r {
		text.WriteString("," + strings.TrimSuffix(key[0]+":"+key[1], ":"))
		for _, run := range runs {
			fmt.Fprintf(&text, ":%d-%d", run[0], run[1])
		}
	}
	return gtid.Parse(strings.TrimPrefix(text.String(), ","))
}
