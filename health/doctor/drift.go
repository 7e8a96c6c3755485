// This file words the differences between a replica and its primary for `ha status`, and the commands that end them.

package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/mysqlctl/variable"
	"ha/raftfsm"
)

// Scheduler is the variable that [SchedulerAsPrimary] gives the value of.
const Scheduler = "event_scheduler"

// Drift returns what would change for clients if the replica became the primary. nodes has the variables of both.
// hasEvents reports whether there are enabled events, and is called only if the schedulers differ.
func Drift(primary, replica string, nodes map[string]map[string]string, hasEvents func() bool) (found []raftfsm.Problem) {
	if p, r := nodes[primary][Scheduler], nodes[replica][Scheduler]; p != "" && r != "" && (p == "ON") != (r == "ON") && hasEvents() {
		text := "event_scheduler is off: scheduled events stop if it becomes the primary"
		if r == "ON" {
			text = "it would run the scheduled events, but the primary " + primary + " does not: event_scheduler is off there"
		}
		found = append(found, raftfsm.Problem{Code: coded.CodeScheduler, Text: text,
			Next: howToSet(map[string]string{Scheduler: "ON"}, Scheduler) + ", then `ha mysqld restart --pending`"})
	}
	var names []string
	for _, d := range differing(nodes) {
		switch {
		case variable.FixedDefault(d.name) != "":
			found = append(found, raftfsm.Problem{Code: coded.CodeClusterOptions,
				Text: fmt.Sprintf("its data were created with %s=%s, but those of the primary %s with %s",
					d.name, nodes[replica][d.name], primary, nodes[primary][d.name]),
				Next: "ha rebuild --node " + replica + " --from " + primary})
		case !d.advice:
			names = append(names, d.name)
		}
	}
	if len(names) == 0 {
		return found
	}
	return append(found, raftfsm.Problem{Code: coded.CodeSettingsDiffer,
		Text: "if it becomes the primary, these settings change for clients: " + strings.Join(names, ", "),
		Next: fmt.Sprintf("to keep the values of the primary %s, %s; to use those of %s, %s",
			primary, howToAlign(nodes, primary, names...), replica, howToAlign(nodes, replica, names...))})
}

// OverrideKey returns the key under which a node's variables say what keeps one from following the cluster's settings:
// [api.FromPersist] or [api.FromHost].
func OverrideKey(name string) string { return "source of " + name }

// howToAlign says how to give all hosts the values that the named variables have on one node.
func howToAlign(nodes map[string]map[string]string, model string, names ...string) string {
	var steps []string
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		for _, name := range names {
			switch source := nodes[node][OverrideKey(name)]; {
			case nodes[node][name] == nodes[model][name]:
			case source == api.FromPersist:
				steps = append(steps, "run `RESET PERSIST "+name+"` on "+node)
			case source == api.FromHost:
				steps = append(steps, "remove "+variable.Option(name)+" from mysql.options on "+node+" and restart its agent")
			}
		}
	}
	return strings.Join(append(steps, howToSet(nodes[model], names...)), ", then ")
}

var plainWord = regexp.MustCompile(`^[\w,.:+/-]+$`)

// howToSet says how to give all hosts the values of the named variables.
func howToSet(values map[string]string, names ...string) string {
	var args, steps []string
	seen := map[string]bool{}
	for _, name := range names {
		option, value := variable.Option(name), cmp.Or(values[name], config.EmptyValue)
		key := config.OptionPrefix + option
		switch _, refused := new(config.Config).SharedOptions(map[string]string{key: value}); {
		case seen[option]:
		case name == "system_time_zone":
			steps = append(steps, "give every host the time zone "+value)
		case variable.FixedDefault(name) != "":
			steps = append(steps, "make a node with "+name+"="+value+" the primary and rebuild the others")
		case refused != nil:
			steps = append(steps, "set "+option+"="+value+" in every host's my.cnf")
		case plainWord.MatchString(value):
			args = append(args, key+"="+value)
		default:
			args = append(args, key+"='"+strings.ReplaceAll(value, "'", `'\''`)+"'")
		}
		seen[option] = true
	}
	if len(args) > 0 {
		steps = append(steps, "run `ha config set "+strings.Join(args, " ")+"`")
	}
	return strings.Join(steps, " and ")
}
