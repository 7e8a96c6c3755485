package xtra

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"ha/mysqlctl/ownschema"
)

// Operators keep their own files, such as SQL dumps and scripts, in the data directory, which is usually
// also the home of the mysql user. These files are preserved when the data are replaced, unless their names
// look like those of MySQL's own files.

// serverFiles match the files that MySQL, MariaDB and backup tools create in a data directory.
var serverFiles = []string{
	"ibdata*", "ib_*", "ibtmp*", "undo_*", "undo[0-9]*", "#*", "*.ibd", "*.ibu", "*.dblwr", "mysql.ibd", "mysqld-auto.cnf*", "mysql_upgrade_*", "auto.cnf",
	"*.[0-9][0-9][0-9][0-9][0-9][0-9]", "*.[0-9][0-9][0-9][0-9][0-9][0-9][0-9]",
	"*.index*", "*.~rec~", "binlog.*", "relay-bin*", "*.info", "*.log", "*.err", "*.pid", "*.sock", "*.lock", "*.pem",
	"aria_log*", "xtrabackup_*", "mariadb_backup_*", "backup-my.cnf", "debian-*.flag", "mariadb_upgrade_info", "grastate.dat", "gvwstate.dat", "galera.cache",
	"*.frm", "*.sdi", "*.MYD", "*.MYI", "*.MAD", "*.MAI", "*.opt", "*.par", "*.isl", "*.CSV", "*.CSM", "*.ARZ", "*.ARM", "*.MRG", "*.TRG", "*.TRN",
	"ha.*", ".ha_*", ".rocksdb",
}

// IgnoredByServer reports whether mysqld ignores an entry of its data directory, even with --initialize.
func IgnoredByServer(name string) bool {
	return name == "lost+found" || strings.HasPrefix(name, ".") && !strings.HasPrefix(name, ".ha_") && name != ".rocksdb"
}

// tableFiles are the file name patterns that occur only in the directory of a schema.
var tableFiles = []string{
	"*.ibd", "*.frm", "*.sdi", "*.MYD", "*.MYI", "*.MAD", "*.MAI", "*.isl", "*.CSM", "*.ARZ", "*.ARM", "*.MRG", "*.TRG", "*.TRN", "*.par", "db.opt",
}

// optionFiles are the file name patterns found in directories that options such as innodb_undo_directory point to.
var optionFiles = []string{
	"ibdata[0-9]*", "ib_logfile[0-9]*", "ibtmp[0-9]*", "undo_[0-9][0-9][0-9]", "undo[0-9][0-9][0-9]", "*.ibu", "*.dblwr", "#ib*", "#innodb_*", "aria_log*",
}

// toolFiles identify a directory written by a backup tool. Such a directory belongs to the operator, even
// though it contains system tablespaces.
var toolFiles = []string{"xtrabackup_*", "mariadb_backup_*", "backup-my.cnf"}

// systemSchemas exist on every server.
var systemSchemas = []string{"mysql", "sys", "performance_schema"}

func matches(name string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := filepath.Match(pattern, name)
		return ok
	})
}

// isOperatorFile reports whether an entry of a data directory is not part of MySQL's data.
func isOperatorFile(dir, name string) bool {
	if IgnoredByServer(name) {
		return true
	}
	if slices.Contains(systemFiles, name) || slices.Contains(systemSchemas, name) || name == ownschema.Name || name[0] == '#' {
		return false
	}
	path := filepath.Join(dir, name)
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() {
		return err == nil && info.Mode().IsRegular() && !matches(name, serverFiles)
	}
	names, err := namesIn(path)
	return err == nil && !isServerDir(names)
}

// isServerDir reports whether a subdirectory with these files belongs to MySQL. It does if it is empty, or
// has table files, InnoDB files, or binary logs together with their index file.
func isServerDir(names []string) bool {
	// Ignore lost+found, which exists if the directory is a mount point.
	names = slices.DeleteFunc(names, func(name string) bool { return name == "lost+found" })
	has := func(patterns ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return name != "mysql.ibd" && matches(name, patterns) })
	}
	switch {
	case len(names) == 0 || has(tableFiles...):
		return true
	case has(toolFiles...):
		return false
	}
	return has(optionFiles...) || has("*.index") && has("*.[0-9][0-9][0-9][0-9][0-9][0-9]", "*.[0-9][0-9][0-9][0-9][0-9][0-9][0-9]")
}

// OperatorFiles lists an operator's files in the data directory, without those that mysqld ignores.
func (p Place) OperatorFiles() ([]string, error) {
	dir := p.RealPath()
	entries, err := os.ReadDir(dir)
	var out []string
	for _, e := range entries {
		if name := e.Name(); !IgnoredByServer(name) && isOperatorFile(dir, name) {
			out = append(out, name)
		}
	}
	return out, err
}

// keepOperatorFiles moves an operator's own files from a replaced data directory into the current one.
// It is called after Swap, and again before the replaced directory is deleted.
func (p Place) keepOperatorFiles(from string) error {
	names, err := namesIn(from)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !isOperatorFile(from, name) {
			continue
		}
		to := filepath.Join(p.RealPath(), name)
		err := renameNew(filepath.Join(from, name), to)
		for n := 1; errors.Is(err, unix.EEXIST) && n < 100; n++ {
			err = renameNew(filepath.Join(from, name), fmt.Sprintf("%s.was-%d", to, n))
		}
		if err != nil {
			return fmt.Errorf("cannot delete the old data, because %s is not a MySQL file: move that file elsewhere: %w", filepath.Join(from, name), err)
		}
	}
	return nil
}
