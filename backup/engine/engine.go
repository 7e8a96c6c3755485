// Package engine copies a server's data with a streaming tool: xtrabackup for MySQL, mariadb-backup
// for MariaDB. The donor's agent runs the tool and sends its output. The recipient's agent unpacks
// and prepares the copy, and reads its binary log position. For a backup, the tool writes to a local directory.
//
// Fetch returns a copy only if the donor's tool reported success and exited with 0, the stream's
// checksum matches, and unpacking and preparing succeeded.
//
// Start at engine.go, then donor.go and fetch.go. CLONE is in mysqlctl, and raftfsm chooses the method for a rebuild.
package engine

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl"
)

// Engine describes a copy tool: xtrabackup or its fork mariadb-backup. The two take the same command-line options.
type Engine struct {
	Name   string
	Server string // the kind of server that the tool copies: MySQL or MariaDB
	backup string // the program that takes and prepares a copy
	unpack string // the program that unpacks the backup stream
	// positions lists the possible names of a copy's binary log position file, and states those of its checkpoints file.
	// The names depend on the tool's version; the newest comes first.
	positions, states []string
	// prepared is the backup_type that the tool records once a server can be started on the copy.
	prepared string
	// options are extra command-line options for the tool's --backup run.
	options []string
	// recordsGTIDs means that the position file holds the copy's executed set. Otherwise the donor finds that set in its binary log.
	recordsGTIDs bool
	// checksStream means that the unpacker verifies checksums that the tool puts into its stream.
	checksStream bool
	// packages, if set, names the packages of a tool that is released together with the server.
	packages string
	// mysqld, if set, is the server binary whose installation is searched for the programs before PATH.
	mysqld string
}

// XtraBackup is Percona's tool for MySQL. It is untested: its output format comes from its documentation.
var XtraBackup = Engine{
	Name: "xtrabackup", Server: "MySQL", backup: "xtrabackup", unpack: "xbstream",
	positions: []string{"xtrabackup_binlog_info"}, states: []string{"xtrabackup_checkpoints"}, prepared: "full-prepared",
	// Disable the version check, which contacts Percona. The --loose prefix is for versions that lack the option.
	options: []string{"--loose-no-version-check"}, recordsGTIDs: true,
}

// MariaDBBackup describes mariadb-backup, the tool that copies a MariaDB server.
var MariaDBBackup = Engine{
	Name: "mariadb-backup", Server: "MariaDB", backup: "mariadb-backup", unpack: "mbstream",
	positions: []string{"mariadb_backup_binlog_info", "xtrabackup_binlog_info"},
	states:    []string{"mariadb_backup_checkpoints", "xtrabackup_checkpoints"}, prepared: "log-applied",
	checksStream: true,
	// The tool waits for its next pass over the redo log while it blocks commits. The default interval is 1 s.
	options:  []string{"--log-copy-interval=50"},
	packages: "mariadb-backup (MariaDB-backup in MariaDB's RPM repositories)",
}

// All lists the supported copy tools.
var All = []Engine{XtraBackup, MariaDBBackup}

// Find returns the engine with the given name, or an error if there is none.
func Find(name string) (Engine, error) {
	var names []string
	for _, e := range All {
		if e.Name == name {
			return e, nil
		}
		names = append(names, e.Name)
	}
	return Engine{}, coded.Usage("there is no engine %q", name).WithHint("Engines: %s.", strings.Join(names, ", "))
}

// InstalledWith returns the engine with the programs that were installed together with the server binary mysqld, if there are any.
func (e Engine) InstalledWith(mysqld string) Engine {
	if e.packages != "" {
		e.mysqld = mysqld
	}
	return e
}

// path returns the path of one of the tool's programs, or its name for a search of PATH.
func (e Engine) path(program string) string {
	if e.mysqld != "" {
		if path, err := mysqlctl.FindProgram(e.mysqld, program); err == nil {
			return path
		}
	}
	return program
}

// productOf returns the kind of server that has the given @@version.
func productOf(version string) string {
	if strings.Contains(strings.ToLower(version), "mariadb") {
		return "MariaDB"
	}
	return "MySQL"
}

// advice returns how to get the right tool for a server, as the end of a message.
func (e Engine) advice(server string) string {
	if e.packages == "" || productOf(server) != e.Server {
		return ""
	}
	return ": install the package " + e.packages + " in the server's version"
}

// versionTimeout is the timeout for a tool's --version.
const versionTimeout = 5 * time.Second

// Check runs the tool and returns why it cannot copy a server of the given @@version, or "" if it can.
func (e Engine) Check(ctx context.Context, server string) string {
	for _, program := range []string{e.unpack, e.backup} {
		if _, err := exec.LookPath(e.path(program)); err != nil {
			return program + " is not installed" + e.advice(server)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	output, err := exec.CommandContext(ctx, e.path(e.backup), "--no-defaults", "--version").CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%s --version: %s", e.backup, errors.Join(err, ctx.Err()))
	}
	return e.fits(string(output), server)
}

// based is a regular expression that finds the server version in a copy tool's --version output, such as
// "xtrabackup version 8.4.0-2 based on MySQL server 8.4.0 Linux (x86_64)" or
// "mariadb-backup based on MariaDB server 10.11.19-MariaDB debian-linux-gnu".
var (
	based   = regexp.MustCompile(`based on (MySQL|MariaDB) server (\d+)\.(\d+)\.(\d+)`)
	release = regexp.MustCompile(`^(\d+)\.(\d+)\.(\d+)`)
)

// fits returns why a tool cannot read a server's data, or "" if it can. The format of
// the redo log changes between series, and between patch releases of MySQL 8.0 up to 8.0.34.
func (e Engine) fits(tool, server string) string {
	is := productOf(server)
	if is != e.Server {
		return fmt.Sprintf("%s copies %s, and the server is %s %s", e.Name, e.Server, is, server)
	}
	t, s := based.FindStringSubmatch(tool), release.FindStringSubmatch(server)
	if t == nil || t[1] != e.Server || s == nil {
		return fmt.Sprintf("cannot determine from the copy tool's version output %q whether it supports %s %s", strings.TrimSpace(tool), is, server)
	}
	patch, _ := strconv.Atoi(t[4])
	need, _ := strconv.Atoi(s[3])
	if t[2] != s[1] || t[3] != s[2] || s[1]+"."+s[2] == "8.0" && patch < min(need, 34) {
		return fmt.Sprintf("%s was built for %s %s.%s.%s, but the server is %s", e.backup, is, t[2], t[3], t[4], server) + e.advice(server)
	}
	return ""
}
