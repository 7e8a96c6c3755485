package mysqlctl

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// placed are the options that say where InnoDB keeps files of the data.
var placed = []string{"innodb_data_home_dir", "innodb_undo_directory", "innodb_log_group_home_dir", "innodb_doublewrite_dir"}

// InsideOptions keep all files of a server in its data directory, whatever its my.cnf
// says: for one on a copy, which is to touch no file of the real one. Its init_file is not
// for such a server either.
func InsideOptions(dataDir string) []string {
	var out []string
	for _, name := range append(slices.Clip(placed), "innodb_temp_tablespaces_dir") {
		out = append(out, "--loose-"+strings.ReplaceAll(name, "_", "-")+"="+dataDir)
	}
	return append(out, "--log-bin=binlog", "--log-bin-index=binlog.index", "--relay-log=relay-bin", "--relay-log-index=relay-bin.index", "--init-file=/dev/null")
}

// Outside names an option by which files of the data are not in the data directory, and
// would not come and go with it; "": none.
func Outside(ctx context.Context, c Config) (string, error) {
	dirs, err := configured(ctx, c)
	if err != nil {
		return "", err
	}
	for _, name := range placed {
		if dir := dirs[name]; filepath.IsAbs(dir) && !within(dir, c.DataDir) && !within(followed(dir), followed(c.DataDir)) || strings.HasPrefix(filepath.Clean(dir), "..") {
			return name + "=" + dir, nil
		}
	}
	for file := range strings.SplitSeq(dirs["innodb_data_file_path"], ";") {
		if name, _, _ := strings.Cut(file, ":"); filepath.IsAbs(name) && dirs["innodb_data_home_dir"] == "" {
			return "innodb_data_file_path=" + name, nil
		}
	}
	return "", nil
}

// ConfiguredUser is who runs mysqld by its my.cnf; "": nobody is named.
func ConfiguredUser(ctx context.Context, c Config) (string, error) {
	c.Options = nil
	all, err := configured(ctx, c)
	return all["user"], err
}

// ConfiguredPlaces are those of the socket, the pid file and the error log by my.cnf; empty:
// none is named.
func ConfiguredPlaces(ctx context.Context, c Config) (socket, pidFile, logFile string, err error) {
	c.Options = nil
	all, err := configured(ctx, c)
	socket, pidFile, logFile = placesOf(all, c.DataDir)
	return socket, pidFile, logFile, err
}

func placesOf(all map[string]string, dataDir string) (socket, pidFile, logFile string) {
	place := func(name, ending string) string {
		path := all[name]
		if path == "" || path == "stderr" {
			return ""
		}
		if filepath.Ext(path) == "" { // as mysqld does
			path += ending
		}
		if !filepath.IsAbs(path) {
			path = filepath.Join(dataDir, path)
		}
		return filepath.Clean(path)
	}
	return place("socket", ""), place("pid_file", ""), place("log_error", ".err")
}

// PackagedPlaces are those of a server that its package has made and that runs without a my.cnf
// of its own. A package's unit, its clients, logrotate and the AppArmor profile agree on them.
// Where the data directory is another one there is only the socket, at which clients look.
func PackagedPlaces(ctx context.Context, c Config) (socket, pidFile, logFile string, err error) {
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
	if dir := built["datadir"]; dir == "" || followed(filepath.Clean(dir)) != followed(c.DataDir) {
		return built["socket"], "", "", nil
	}
	out, err = exec.CommandContext(ctx, c.Mysqld, "--print-defaults").Output()
	if err != nil {
		return "", "", "", fmt.Errorf("%s --print-defaults: %w", c.Mysqld, err)
	}
	socket, pidFile, logFile = placesOf(printed(out), c.DataDir)
	if socket == "" {
		socket = built["socket"]
	}
	if pidFile == "" && socket != "" && !within(socket, c.DataDir) {
		pidFile = filepath.Join(filepath.Dir(socket), "mysqld.pid")
	}
	return socket, pidFile, logFile, nil
}

// printed are the options that --print-defaults has printed, as the names of variables.
func printed(out []byte) map[string]string { return options(printedArgs(out)) }

// options are those of a command line, as the names of variables.
func options(args []string) map[string]string {
	out := map[string]string{}
	for _, arg := range args {
		name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		out[strings.TrimPrefix(strings.ReplaceAll(name, "-", "_"), "loose_")] = value
	}
	return out
}

// followed is where a path leads if there are links in it.
func followed(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	return path
}

func within(path, dir string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}
