// This file creates the agent's own directories and node ID, and writes the file by which local commands find the
// agent.

package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/agent/cluster"
	"ha/agent/node/lease"
	"ha/api/locate"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/raftfsm"
	"ha/raftnode"
)

// openDataDir prepares the agent's directories and loads the node ID. fresh means that the ID is new.
func (a *Agent) openDataDir() (fresh bool, err error) {
	for _, dir := range []string{a.cfg.DataDir, a.cfg.RuntimeDir} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return false, coded.Failed("create directory: %w", err)
		}
	}
	if err := makePrivate(&a.cfg); err != nil {
		a.env.Log.Warn("other users of this host may be able to read the agent's files, which contain passwords", "dir", a.cfg.DataDir, "err", err)
	}
	if _, err := a.cfg.SavedPaths(); err != nil && !a.cfg.Witness { // the agent would not find a running mysqld
		return false, coded.Failed("%w", err)
	}
	id, fresh, err := raftnode.LoadOrCreateID(a.cfg.DataDir)
	if err != nil {
		return false, cluster.DataDirError("node id", err)
	}
	a.env.ID = raftfsm.NodeID(id)
	return fresh, checkTokenFile(a.cfg.DataDir, fresh)
}

// checkTokenFile creates the token file, which records the last order that the node accepted. It fails if an
// existing node has lost the file, because the agent would then accept outdated orders.
func checkTokenFile(dir string, fresh bool) error {
	if _, err := os.Stat(filepath.Join(dir, lease.TokenFile)); !fresh && errors.Is(err, fs.ErrNotExist) {
		return coded.Refused(coded.CodeTorn, "%s has a node id but no token file: part of the directory was lost", dir).
			WithHint("move everything except MySQL's data out of the directory and start the agent with --join: " +
				"the host rejoins as a new node under its old name")
	}
	t, err := lease.OpenTokens(dir)
	if err != nil {
		return cluster.DataDirError("token file", err)
	}
	return t.Close()
}

// makePrivate removes other users' access to the agent's files, which contain passwords. It also restricts
// data_dir itself, which may have been created with any mode, unless other programs keep files there.
func makePrivate(c *config.Config) error {
	own := append(raftnode.Files(), lease.TokenFile, locate.PeersFile, locate.PeersFile+".tmp", locate.NoteFile, statefile.Clock.Name)
	for _, name := range own {
		if err := raftnode.MakePrivate(filepath.Join(c.DataDir, name)); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(c.DataDir)
	if err != nil {
		return err
	}
	closed := os.FileMode(0o700)
	for _, e := range entries {
		path := filepath.Join(c.DataDir, e.Name())
		switch {
		case slices.Contains(own, e.Name()):
		case slices.ContainsFunc(sharedPaths(c), func(s string) bool { return strings.HasPrefix(s, path) || strings.HasPrefix(path, s) }):
			closed = 0o711
		case strings.HasPrefix(e.Name(), "lease-"), strings.HasPrefix(e.Name(), raftnode.IDFile+"."), e.Type()&os.ModeSocket != 0:
		default:
			return nil // other programs use this directory
		}
	}
	if slices.ContainsFunc(sharedPaths(c), func(s string) bool { return config.Within(c.DataDir, s) }) {
		closed = 0o711
	}
	info, err := os.Stat(c.DataDir)
	if err != nil || info.Mode().Perm()&^closed == 0 {
		return err
	}
	return os.Chmod(c.DataDir, info.Mode().Perm()&closed)
}

// sharedPaths returns the configured paths of mysqld's files and of the archive, which other users may need to reach.
func sharedPaths(c *config.Config) []string {
	all := []string{c.MySQL.DataDir, c.MySQL.Socket, c.MySQL.PidFile, c.MySQL.LogFile, c.MySQL.DefaultsFile, c.MySQL.Mysqld, c.Archive.Dir}
	return slices.DeleteFunc(all, func(path string) bool { return path == "" })
}

// writeClientInfo records the agent's address and secret file for commands on this host. They have no
// other way to find an agent that was started without a configuration file.
func (a *Agent) writeClientInfo() error {
	path := filepath.Join(a.cfg.RuntimeDir, locate.NoteFile)
	if a.cfg.Secret != "" && a.cfg.SecretPath == "" { // never copy a secret out of the configuration file
		_ = os.Remove(path)
		return nil
	}
	text := fmt.Sprintf("# Written by the agent, for the commands on this host.\nlisten = %q\nadvertise = %q\ndata_dir = %q\n",
		a.cfg.Listen, a.cfg.Advertise, a.cfg.DataDir)
	if a.cfg.SecretPath != "" {
		text += fmt.Sprintf("secret_file = %q\n", a.cfg.SecretPath)
	}
	if a.cfg.Witness {
		text += "witness = true\n"
	} else {
		text += fmt.Sprintf("\n[mysql]\ndata_dir = %q\n", a.cfg.MySQL.DataDir)
		if bind := a.cfg.MySQL.BindAddress; bind != "" {
			text += fmt.Sprintf("bind_address = %q\n", bind)
		}
	}
	if to := a.cfg.Backup.Recipients; len(to) > 0 { // otherwise `ha backup` would not encrypt
		text += fmt.Sprintf("\n[backup]\nrecipients = [\"%s\"]\n", strings.Join(to, `", "`))
	}
	return statefile.ClientNote.At(path).Write([]byte(text))
}
