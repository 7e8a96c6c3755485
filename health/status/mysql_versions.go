package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// seriesIssue reports servers that run an older MySQL series than others, with the next upgrade
// step: the replicas one at a time, then a switchover, then the former primary.
func (b *statusBuilder) seriesIssue() {
	runs := map[string][]string{} // names by version
	for _, m := range b.State.DataMembers() {
		if r := b.Reports[m.ID].Report; r != nil && r.Version != "" {
			runs[r.Version] = append(runs[r.Version], m.Name)
		}
	}
	versions := slices.SortedFunc(maps.Keys(runs), func(v, w string) int {
		return cmp.Or(raftfsm.CompareVersions(v, w), strings.Compare(v, w))
	})
	if len(versions) < 2 || raftfsm.CompareVersions(versions[0], versions[len(versions)-1]) == 0 {
		return
	}
	newest := versions[len(versions)-1]
	var groups, older []string
	primaryIsOlder := false
	for _, v := range versions {
		slices.Sort(runs[v])
		groups = append(groups, fmt.Sprintf("%s on %s", v, strings.Join(runs[v], ", ")))
		if raftfsm.CompareVersions(v, newest) == 0 {
			continue
		}
		for _, name := range runs[v] {
			if name == b.primary.Name {
				primaryIsOlder = true
			} else {
				older = append(older, name)
			}
		}
	}
	severity, next := api.Info, ""
	switch {
	case !primaryIsOlder:
		severity = api.Warning
		next = "upgrade " + strings.Join(older, ", ") + " now: replication from a newer source to an older replica can fail"
	case len(older) > 0:
		next = fmt.Sprintf("upgrade %s, one at a time; upgrade %s last (`ha mysqld restart --pending` keeps that order)",
			strings.Join(older, ", "), b.primary.Name)
	default:
		next = "ha switchover, then upgrade " + b.primary.Name
	}
	b.issue(severity, coded.CodeMixedMySQL, "", next, "the servers run different %s series: %s", b.State.Flavor.Name(), strings.Join(groups, "; "))
}
