package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"ha/mysqlctl/option"
)

// engineDirOptions are the options that set the directories of InnoDB's files, and of Aria's log.
var engineDirOptions = []string{"innodb_data_home_dir", "innodb_undo_directory", "innodb_log_group_home_dir", "innodb_doublewrite_dir", "aria_log_dir_path"}

// InsideOptions returns options that override my.cnf to keep all files in dataDir and skip init_file. They are
// for a temporary mysqld that runs on a cloned data directory, and must not touch the live server's files.
func InsideOptions(dataDir string) []string {
	var out []string
	for _, name := range append(slices.Clip(engineDirOptions), "innodb_temp_tablespaces_dir") {
		out = append(out, string(option.New(name, dataDir).Loose()))
	}
	return append(out, "--log-bin=binlog",
		"--log-bin-index=binlog.index", "--relay-log=relay-bin", "--relay-log-index=relay-bin.index", "--init-file=/dev/null")
}

// ExternalDataOption returns an option that puts data files outside the data directory, or "" if there is none.
func ExternalDataOption(ctx context.Context, c Config) (string, error) {
	dirs, err := configured(ctx, c)
	if err != nil {
		return "", err
	}
	for _, name := range engineDirOptions {
		if dir := dirs.Text(name); filepath.IsAbs(dir) && !within(dir, c.DataDir) && !within(resolveLinks(dir), resolveLinks(c.DataDir)) ||
			strings.HasPrefix(filepath.Clean(dir), "..") {
			return name + "=" + dir, nil
		}
	}
	for file := range strings.SplitSeq(dirs.Text("innodb_data_file_path"), ";") {
		if name, _, _ := strings.Cut(file, ":"); filepath.IsAbs(name) && dirs.Text("innodb_data_home_dir") == "" {
			return "innodb_data_file_path=" + name, nil
		}
	}
	return "", nil
}

// ConfiguredUser returns the user option of my.cnf, or "" if it is not set.
func ConfiguredUser(ctx context.Context, c Config) (string, error) {
	c.Options = nil
	all, err := configured(ctx, c)
	return all.Text("user"), err
}

// ReadOnlyVariable returns the name of the variable that makes the installed mysqld read-only.
func ReadOnlyVariable(ctx context.Context, c Config) (string, error) {
	fl, err := New(c, nil).Options.installed(ctx)
	if err != nil {
		return "", err
	}
	return fl.ReadOnlyRules().Variable, nil
}

// ConfiguredPaths returns the socket, PID file and error log that my.cnf sets, or "" for each it omits.
func ConfiguredPaths(ctx context.Context, c Config) (socket, pidFile, logFile string, err error) {
	c.Options = nil
	all, err := configured(ctx, c)
	socket, pidFile, logFile = serverPaths(all, c.DataDir)
	return socket, pidFile, logFile, err
}

func serverPaths(all option.Set, dataDir string) (socket, pidFile, logFile string) {
	resolve := func(name, extension string) string {
		path := all.Text(name)
		if path == "" || path == "stderr" {
			return ""
		}
		if filepath.Ext(path) == "" { // mysqld also adds the default extension to a name that has none
			path += extension
		}
		return filepath.Clean(absIn(dataDir, path))
	}
	return resolve("socket", ""), resolve("pid_file", ""), resolve("log_error", ".err")
}

// PackagedPaths returns the default socket, PID file and error log of a distribution's MySQL package.
// The package's systemd unit, clients, logrotate and AppArmor profile all expect these paths. If the data
// directory is not the package's, it returns only the socket, where clients connect by default.
func PackagedPaths(ctx context.Context, c Config) (socket, pidFile, logFile string, err error) {
	args := []string{"--verbose", "--help"}
	if c.User != "" {
		args = []string{"--user=" + c.User, "--verbose", "--help"}
	}
	out, err := exec.CommandContext(ctx, c.Mysqld, args...).Output()
	if err != nil {
		return "", "", "", fmt.Errorf("%s --verbose --help: %w", c.Mysqld, err)
	}
	built := map[string]string{}
	for line := range strings.Lines(string(out)) {
		if f := strings.Fields(line); len(f) == 2 {
			built[f[0]] = f[1]
		}
	}
	if dir := built["datadir"]; dir == "" || resolveLinks(filepath.Clean(dir)) != resolveLinks(c.DataDir) {
		return built["socket"], "", "", nil
	}
	out, err = exec.CommandContext(ctx, c.Mysqld, "--print-defaults").Output()
	if err != nil {
		return "", "", "", fmt.Errorf("%s --print-defaults: %w", c.Mysqld, err)
	}
	socket, pidFile, logFile = serverPaths(option.Parse(printedArgs(out)), c.DataDir)
	if socket == "" {
		socket = built["socket"]
	}
	if pidFile == "" && socket != "" && !within(socket, c.DataDir) {
		pidFile = filepath.Join(filepath.Dir(socket), "mysqld.pid")
	}
	return socket, pidFile, logFile, nil
}

// absIn returns path if it is absolute, and otherwise resolves it relative to dir.
func absIn(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// removeIfExists removes a file. A missing file is not an error.
func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// resolveLinks resolves symbolic links, or returns path unchanged if that fails.
func resolveLinks(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	return path
}

func within(path, dir string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}
