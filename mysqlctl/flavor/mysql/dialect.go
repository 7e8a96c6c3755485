package mysql

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"ha/mysqlctl/flavor"
)

// dialect is the vocabulary of one MySQL version. MySQL renamed things in steps: statements
// (START REPLICA) in 8.0.22, CHANGE REPLICATION SOURCE in 8.0.23, variables and plugins in 8.0.26,
// and binary log statements in 8.2. Version 8.4 removed the old names.
type dialect struct {
	major, minor, patch int
	source, replica     string // the words used in variable and plugin names: "source" or "master", and "replica" or "slave"

	// The remaining fields are set for a running server only: see Inspect.
	sourcePlugin, replicaPlugin, clonePlugin bool
	variables                                map[string]bool // the variables that each status query reads; the value is true for boolean variables
}

var versionPattern = regexp.MustCompile(`(\d+)\.(\d+)\.(\d+)`)

// dialectOf returns the dialect of a server version such as "9.7.4-2" or "8.0.36-log".
func dialectOf(version string) (dialect, error) {
	m := versionPattern.FindStringSubmatch(version)
	if m == nil || strings.Contains(strings.ToLower(version), "mariadb") {
		return dialect{}, fmt.Errorf("%w: %q", flavor.ErrUnsupported, version)
	}
	var d dialect
	d.major, _ = strconv.Atoi(m[1])
	d.minor, _ = strconv.Atoi(m[2])
	d.patch, _ = strconv.Atoi(m[3])
	if !d.atLeast(5, 7, 0) {
		return dialect{}, fmt.Errorf("%w: %q is older than 5.7", flavor.ErrUnsupported, version)
	}
	d.source, d.replica = "source", "replica"
	if !d.atLeast(8, 0, 26) {
		d.source, d.replica = "master", "slave"
	}
	return d, nil
}

func (d dialect) atLeast(major, minor, patch int) bool {
	if d.major != major {
		return d.major > major
	}
	if d.minor != minor {
		return d.minor > minor
	}
	return d.patch >= patch
}

// replicaWord returns the keyword that this version uses in statements: REPLICA or SLAVE.
func (d dialect) replicaWord() string {
	if d.atLeast(8, 0, 22) {
		return "REPLICA"
	}
	return "SLAVE"
}

func (d dialect) start(t flavor.Threads) string { return "START " + d.replicaWord() + threadWords[t] }

var threadWords = map[flavor.Threads]string{flavor.ReceiverThread: " IO_THREAD", flavor.ApplierThread: " SQL_THREAD"}

func (d dialect) showReplica() string           { return "SHOW " + d.replicaWord() + " STATUS" }
func (d dialect) semiSource() string            { return d.semiSourceVar("enabled") }
func (d dialect) semiSourceVar(n string) string { return "rpl_semi_sync_" + d.source + "_" + n }
func (d dialect) semiReplica() string           { return "rpl_semi_sync_" + d.replica + "_enabled" }
func (d dialect) waitNoReplica() string         { return d.semiSourceVar("wait_no_" + d.replica) }

// waitCount returns the name of the variable that sets how many acknowledgements a commit needs.
func (d dialect) waitCount() string {
	return d.semiSourceVar("wait_for_" + d.replica + "_count")
}

// showBinlog returns the statement that shows the current binary log position. The statement blocks while
// a log rotation is waiting for commits to finish.
func (d dialect) showBinlog() string {
	if d.atLeast(8, 2, 0) {
		return "SHOW BINARY LOG STATUS"
	}
	return "SHOW MASTER STATUS"
}

// assignment is one option of CHANGE REPLICATION SOURCE. Its name lacks the prefix SOURCE_ or
// MASTER_. An option with an empty value is left out.
type assignment struct{ name, value string }

// changeSource builds CHANGE REPLICATION SOURCE TO.
func (d dialect) changeSource(options ...assignment) string {
	statement, word := "CHANGE REPLICATION SOURCE TO ", "SOURCE"
	if !d.atLeast(8, 0, 23) {
		statement, word = "CHANGE MASTER TO ", "MASTER"
	}
	var set []string
	for _, o := range options {
		switch {
		case o.value == "" || o.name == "GET_PUBLIC_KEY" && !d.atLeast(8, 0, 4):
		case o.name == "GET_PUBLIC_KEY":
			set = append(set, "GET_"+word+"_PUBLIC_KEY="+o.value)
		default:
			set = append(set, word+"_"+o.name+"="+o.value)
		}
	}
	return statement + strings.Join(set, ", ")
}

// plugins returns the values for --plugin-load-add, one for each plugin. A single list would not work, because
// mysqld skips the rest of a list when it reaches a plugin that my.cnf has already loaded.
func (d dialect) plugins() []string {
	var names []string
	for _, side := range []string{d.source, d.replica} {
		names = append(names, fmt.Sprintf("rpl_semi_sync_%[1]s=semisync_%[1]s.so", side))
	}
	if d.hasClone() {
		names = append(names, "clone=mysql_clone.so")
	}
	return names
}

// hasOldPlugins reports whether the version ships the semi-sync plugins under both their old and
// their new names. If both are loaded, neither works.
func (d dialect) hasOldPlugins() bool { return d.source != "master" && !d.atLeast(9, 0, 0) }

func (d dialect) hasClone() bool { return d.atLeast(8, 0, 17) }

// hasQueueTimes reports whether performance_schema shows when transactions arrived.
func (d dialect) hasQueueTimes() bool { return d.atLeast(8, 0, 1) }
