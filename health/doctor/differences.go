// This file reports the variables that differ between nodes and matter after a failover.

package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl/variable"
)

// ComparedVariables returns the names of the variables that [Differences] needs. No server has all of them.
func ComparedVariables() (names []string) {
	for _, group := range variable.Compared {
		names = append(names, group.Names...)
	}
	return append(names, "version")
}

// Differences compares the global variables of several nodes, which are given by node name.
func Differences(nodes map[string]map[string]string) (findings, advice []api.Finding) {
	var all api.Diagnosis
	for _, d := range differing(nodes) {
		var values, choices []string
		for _, value := range slices.Sorted(maps.Keys(d.holders)) {
			values = append(values, fmt.Sprintf("%q on %s", value, strings.Join(d.holders[value], ", ")))
			choices = append(choices, howToAlign(nodes, d.holders[value][0], d.name))
		}
		all.Add(api.Finding{Code: coded.CodeSettingsDiffer, Do: strings.Join(choices, ", or "), Advisory: d.advice,
			Text: fmt.Sprintf("%s is %s: after a failover, %s", d.name, strings.Join(values, " but "), d.effect)})
	}
	return all.Findings, all.Advice
}

// difference is a variable that has several values.
type difference struct {
	name, effect string
	advice       bool
	holders      map[string][]string // node names by value
}

func differing(nodes map[string]map[string]string) (found []difference) {
	oneVersion := len(holdersOf("version", nodes)) == 1
	for _, group := range variable.Compared {
		if group.SameVersion && !oneVersion {
			continue
		}
		for _, name := range group.Names {
			if holders := holdersOf(name, nodes); len(holders) > 1 {
				found = append(found, difference{name, group.Effect, group.Advisory, holders})
			}
		}
	}
	return found
}

func holdersOf(name string, nodes map[string]map[string]string) map[string][]string {
	holders := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		unused := name == "system_time_zone" && nodes[node]["time_zone"] != "SYSTEM"
		if value, has := nodes[node][name]; has && !unused {
			holders[value] = append(holders[value], node)
		}
	}
	return holders
}
