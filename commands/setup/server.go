package setup

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/mysqlctl/ownschema"
)

const (
	probeTimeout = time.Minute
	ownConfig    = "Write " + configFile + " yourself (docs/start/install.md), and run the command again."
)

// findServer returns the installed server with its my.cnf, data directory and port.
func (h *Host) findServer(ctx context.Context) (m config.MySQL, err error) {
	m.Mysqld = h.findProgram()
	if m.Mysqld == "" {
		return m, coded.Usage("neither mysqld nor mariadbd is installed").
			WithHint("Install mysql-server, or mariadb-server and mariadb-backup. A host without a server needs --witness or --router.")
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	m.DefaultsFile, err = h.findMyCnf(ctx, m.Mysqld)
	if err != nil {
		return m, err
	}
	defaults := "--no-defaults"
	if m.DefaultsFile != "" {
		defaults = "--defaults-file=" + m.DefaultsFile
	}
	cmd := exec.CommandContext(ctx, m.Mysqld, defaults, "--user=mysql", "--verbose", "--help")
	out, _ := cmd.Output() // it can fail after printing, for example without a data directory
	for line := range strings.Lines(string(out)) {
		switch name, value, _ := strings.Cut(line, " "); name {
		case "datadir":
			m.DataDir = filepath.Clean(strings.TrimSpace(value))
		case "port":
			m.Port, _ = strconv.Atoi(strings.TrimSpace(value)) // 0 selects the default
		}
	}
	if !filepath.IsAbs(m.DataDir) {
		return m, coded.Failed("%s does not name its data directory", m.Mysqld).WithHint("This command shows the cause: %s", cmd)
	}
	return m, nil
}

func (h *Host) findProgram() string {
	for _, dir := range append([]string{"/usr/sbin", "/usr/libexec", "/usr/local/mysql/bin"}, filepath.SplitList(os.Getenv("PATH"))...) {
		for _, name := range []string{"mariadbd", "mysqld"} {
			if path, err := exec.LookPath(h.path(filepath.Join(dir, name))); err == nil {
				return path
			}
		}
	}
	return ""
}

// findMyCnf returns the file that has all options of the server, because the agent passes it only one.
func (h *Host) findMyCnf(ctx context.Context, mysqld string) (string, error) {
	var found []string
	for _, name := range []string{"/etc/mysql/my.cnf", "/etc/my.cnf"} {
		if _, err := os.Stat(h.path(name)); err == nil {
			found = append(found, h.path(name))
		}
	}
	if len(found) < 2 {
		return strings.Join(found, ""), nil
	}
	options := func(args ...string) string {
		out, _ := exec.CommandContext(ctx, mysqld, append(args, "--print-defaults")...).Output() // findServer reports a server that fails
		return string(out)
	}
	for _, file := range found {
		if options("--defaults-file="+file) == options() {
			return file, nil
		}
	}
	return "", coded.Usage("the server has options in both %s and %s, but the agent reads only one file", found[0], found[1]).
		WithHint("Move the options into one of them, and run the command again.")
}

// contentsOf describes what a data directory has beyond a new installation, or returns "".
func contentsOf(dir string) string {
	schemas := host.UserSchemas(dir)
	if _, named := host.ClusterOfData(dir); named && !slices.Contains(schemas, ownschema.Name) {
		schemas = append(schemas, ownschema.Name)
	}
	if len(schemas) > 0 {
		return "data (" + strings.Join(schemas, ", ") + ")"
	}
	if relayLogs, _ := fs.Glob(os.DirFS(dir), "*relay*.[0-9]*"); len(relayLogs) > 0 || fsutil.MayExist(filepath.Join(dir, "master.info")) {
		return "a replica"
	}
	return ""
}
