package sandbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"text/template"

	"ha/internal/apparmor"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/wire"
	"ha/mysqlctl"
)

// nodeConfig is the template of an agent's configuration, commented to serve as an example.
var nodeConfig = template.Must(template.New("ha.toml").Parse(`# The configuration of the agent {{.Name}}, written by "ha sandbox up".
# A real one looks the same: one such file on each host, for "ha agent --config FILE".
# docs/reference/configuration.md describes every key.

# The node's name, which must be unique in the cluster.
name = "{{.Name}}"

# Where this agent listens, TCP and UDP: gossip, Raft and the API share one port.
# Other agents must be able to reach it at this address.
listen = "{{.Agent}}"
{{if .Join}}
# Agents to contact to join the cluster: the same list on every node except
# the one that bootstraps it. They need not all be up.
join = [{{range $i, $a := .Join}}{{if $i}}, {{end}}"{{$a}}"{{end}}]
{{else}}
# No join: this agent bootstraps the cluster. That happens once; afterwards it finds
# the others through its state in data_dir.
{{end}}
# The cluster's secret ("ha keygen" makes one), the same on every host. Anyone with
# it is trusted, so only the agent may read the file.
secret_file = "{{.Secret}}"

# The node's id and its part of the Raft log: lose it, and the node comes back as
# a new one. Never copy it to another host.
data_dir = "{{.Dir}}/agent"

# The lease and the local socket; /run/ha on a real host.
runtime_dir = "{{.Dir}}"
{{if .Witness}}
# A witness votes and has no mysqld: it lets two data nodes decide which
# of them continues when they cannot reach each other.
witness = true
{{- if .KeepsLog}}
# This one also keeps the primary's binary log and acknowledges it: then two servers with
# data lose no acknowledged row, whichever host dies.
acknowledge = true
[mysql]
# The port from which a new primary fetches the transactions that it lacks.
port = {{.Port}}
{{- end}}
{{else}}
[mysql]
# The agent starts this mysqld, monitors it and restarts it. No init system
# may do so as well.
mysqld = "{{.Mysqld}}"
# Its data: initialised if empty.
data_dir = "{{.Dir}}/data"
socket = "{{.Dir}}/mysqld.sock"
pid_file = "{{.Dir}}/mysqld.pid"
log_file = "{{.Dir}}/mysqld.log"
# Where clients and replicas connect.
host = "{{.Host}}"
port = {{.Port}}
{{- if .User}}
# The user that runs mysqld when the agent is root; "mysql" on a real host.
user = "{{.User}}"
{{- end}}
{{- if .Defaults}}
# mysqld's option file. The agent itself sets the options that ha's guarantees need.
defaults_file = "{{.Defaults}}"
# More options for mysqld; they override the file's.
{{- else}}
# More options for mysqld. These keep it small, as several share this machine; on
# a real host they would go into a my.cnf: defaults_file = "/etc/mysql/my.cnf".
# The agent itself sets the options that ha's guarantees need.
{{- end}}
options = [
{{range .Options}}  "{{.}}",
{{end}}]
{{end}}
[log]
# debug, info, warn, error
level = "info"
`))

// smallOptions keep a mysqld of the sandbox small and quick to start.
var smallOptions = []string{
	"--innodb-buffer-pool-size=64M",
	"--loose-innodb-redo-log-capacity=48M",
	"--max-connections=100",
	"--table-open-cache=400",
	"--loose-mysqlx=OFF",
	"--event-scheduler=OFF",
}

// smallCnf returns a my.cnf that sets smallOptions and then includes the user's file.
func smallCnf(file string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# These options keep mysqld small. %s overrides them.\n[mysqld]\n", file)
	for _, o := range smallOptions {
		b.WriteString(strings.TrimPrefix(o, "--") + "\n")
	}
	fmt.Fprintf(&b, "\n!include %s\n\n# Override the settings that nodes cannot share.\n[mysqld]\n", file)
	for _, o := range isolationOptions {
		b.WriteString(o + "\n")
	}
	return b.String()
}

// isolationOptions override settings that servers on one host cannot share, or that point at
// the files of the user's own server.
var isolationOptions = []string{
	"log_bin=binlog", "log_bin_index=binlog.index", "relay_log=relay-bin", "relay_log_index=relay-bin.index", "server_id=0",
}

// writeFiles creates the missing files. It keeps existing configuration files, which the user
// may have edited.
func (s *Sandbox) writeFiles() error {
	secret := filepath.Join(s.Dir, "secret")
	if err := writeOnce(secret, []byte(wire.NewSecret()+"\n")); err != nil {
		return err
	}
	options, defaults := smallOptions, ""
	if s.DefaultsFile != "" {
		// Put smallOptions at the top of a generated my.cnf, so that the user's settings override them.
		options, defaults = nil, s.myCnf()
		if err := writeOnce(defaults, []byte(smallCnf(s.DefaultsFile))); err != nil {
			return err
		}
	}
	var seeds []string
	for _, n := range s.Nodes {
		seeds = append(seeds, n.Agent)
	}
	for i, n := range s.Nodes {
		if err := os.MkdirAll(s.NodeDir(n.Name), 0o700); err != nil {
			return err
		}
		join := seeds
		if i == 0 {
			join = nil
		}
		host, _, _ := net.SplitHostPort(n.Agent)
		user := ""
		if os.Geteuid() == 0 {
			user = "root"
		}
		var text bytes.Buffer
		err := nodeConfig.Execute(&text, map[string]any{
			"Name":     n.Name,
			"Agent":    n.Agent,
			"Join":     join,
			"Secret":   secret,
			"Dir":      s.NodeDir(n.Name),
			"Witness":  n.Witness,
			"KeepsLog": n.KeepsLog,
			"Mysqld":   s.Mysqld,
			"Host":     host,
			"Port":     s.MySQLPort,
			"User":     user,
			"Options":  options,
			"Defaults": defaults,
		})
		if err != nil {
			return err
		}
		if err := writeOnce(s.configFile(n.Name), text.Bytes()); err != nil {
			return err
		}
	}
	client := fmt.Sprintf("# For clients of the sandbox in %s:\n# ha status --config %s\nsecret_file = %q\njoin = [\"%s\"]\n",
		s.Dir, s.ClientConfig(), secret, strings.Join(seeds, `", "`))
	if err := fsutil.Replace(s.ClientConfig(), []byte(client), 0o600); err != nil {
		return err
	}
	return s.save()
}

func writeOnce(path string, text []byte) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	return fsutil.Replace(path, text, 0o600)
}

// prepareData creates the missing data directories from a template that is initialised once,
// because initialising takes 3 s and copying is much faster.
func (s *Sandbox) prepareData(ctx context.Context, progress func(string)) error {
	var empty []string
	for _, n := range s.Nodes {
		dir := filepath.Join(s.NodeDir(n.Name), "data")
		if _, err := os.Stat(dir); !n.Witness && errors.Is(err, fs.ErrNotExist) {
			empty = append(empty, dir)
		}
	}
	if len(empty) == 0 {
		return nil
	}
	tmpl := filepath.Join(s.Dir, "template")
	if _, err := os.Stat(tmpl); err != nil {
		progress("initialising a data directory")
		cfg := mysqlctl.Config{Mysqld: s.Mysqld, Options: smallOptions}
		if s.DefaultsFile != "" {
			cfg.Options, cfg.DefaultsFile = nil, s.myCnf()
		}
		if err := initData(ctx, cfg, tmpl); err != nil {
			return err
		}
	}
	progress("copying data directories")
	for _, dir := range empty {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := CopyData(tmpl, dir); err != nil {
			return coded.Failed("copy %s: %w", tmpl, err)
		}
	}
	return nil
}

// InitData initialises a data directory in which root has no password.
func InitData(ctx context.Context, mysqld, dir string) error {
	return initData(ctx, mysqlctl.Config{Mysqld: mysqld, Options: smallOptions}, dir)
}

// initData initialises dir atomically, with the program and options of cfg.
func initData(ctx context.Context, cfg mysqlctl.Config, dir string) error {
	cfg.DataDir, cfg.LogFile = dir+".new", dir+".log"
	if err := os.RemoveAll(cfg.DataDir); err != nil {
		return err
	}
	defer os.Remove(cfg.LogFile)
	if os.Geteuid() == 0 {
		cfg.User = "root"
	}
	err := mysqlctl.New(cfg, nil).Initialize(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if p := apparmor.Confining(cfg.Mysqld); p != nil && errors.Is(err, mysqlctl.ErrConfined) {
		sandbox := apparmor.Resolve(filepath.Dir(dir))
		return coded.Refused(coded.CodeAppArmor, "AppArmor denies %s access to %s", cfg.Mysqld, sandbox).WithHint("As root, %s", p.Advice(sandbox+"** rwk,"))
	}
	if err != nil {
		return coded.Failed("%s: %w", cfg.Mysqld, err).
			WithHint("Is it MySQL 8.0, MariaDB 10.11 or later, and does it run on this machine? Try: %s --version", cfg.Mysqld)
	}
	// The directory is a template for several servers, so it must not keep what ha has recorded about one.
	records, _ := filepath.Glob(filepath.Join(cfg.DataDir, ".ha_*"))
	for _, name := range records {
		if err := os.RemoveAll(name); err != nil {
			return err
		}
	}
	return os.Rename(cfg.DataDir, dir)
}

// CopyData copies a data directory atomically. It skips auto.cnf, because each server needs
// its own server_uuid.
func CopyData(from, to string) error {
	tmp := to + ".new"
	if err := os.RemoveAll(tmp); err != nil {
		return err
	}
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		target := filepath.Join(tmp, rel)
		switch {
		case d.IsDir():
			return os.MkdirAll(target, 0o750)
		case rel == "auto.cnf" || !d.Type().IsRegular():
			return nil
		}
		return copyFile(path, target)
	})
	if err != nil {
		return err
	}
	return os.Rename(tmp, to)
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

func lastLines(text []byte, n int) string {
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
