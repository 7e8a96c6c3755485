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
	"ha/coded"
	"ha/config"
	"ha/raftfsm"
	"ha/raftnode"
)

// openDataDir prepares the agent's directories and loads the node ID. fresh means that the ID is new.
func (a *Agent) openDataDir() (fresh bool, err error) {
	for _, dir := range []string{a.cfg.DataDir, a.cfg.RuntimeDir} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return false, coded.Failed("make directory: %w", err)
		}
	}
	if err := makePrivate(&a.cfg); err != nil {
		a.env.Log.Warn("others on this host may read the agent's files, which hold passwords", "dir", a.cfg.DataDir, "err", err)
	}
	id, fresh, err := raftnode.LoadOrCreateID(a.cfg.DataDir)
	if err != nil {
		return false, cluster.DataDirError("node id", err)
	}
	a.env.ID = raftfsm.NodeID(id)
	return fresh, openStored(a.cfg.DataDir, fresh)
}

// openStored makes a new node's token file, and refuses to go on without an old
// one's: an agent that forgot the orders it obeyed would obey old ones again.
func openStored(dir string, fresh bool) error {
	if _, err := os.Stat(filepath.Join(dir, lease.TokenFile)); !fresh && errors.Is(err, fs.ErrNotExist) {
		return coded.Refused(coded.CodeTorn, "%s has a node id but no token file: part of it was lost", dir).
			WithHint("move all but mysqld's data out of it and start the agent with --join: it comes back as a new node under its old name")
	}
	t, err := lease.OpenTokens(dir)
	if err != nil {
		return cluster.DataDirError("token file", err)
	}
	return t.Close()
}

// makePrivate takes away from others what they may do with the agent's own files,
// which hold passwords: the data dir may have been there before the agent, with any
// mode. The directory itself is closed where nothing of somebody else is in it;
// mysqld's files are, and its clients, where they are configured to be below.
func makePrivate(c *config.Config) error {
	own := append(raftnode.Files(), lease.TokenFile, locate.PeersFile, locate.PeersFile+".tmp", locate.NoteFile)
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
		case slices.ContainsFunc(shared(c), func(s string) bool { return strings.HasPrefix(s, path) || strings.HasPrefix(path, s) }):
			closed = 0o711
		case strings.HasPrefix(e.Name(), "lease-"), strings.HasPrefix(e.Name(), raftnode.IDFile+"."), e.Type()&os.ModeSocket != 0:
		default:
			return nil // somebody else's directory
		}
	}
	if slices.ContainsFunc(shared(c), func(s string) bool { return config.Within(c.DataDir, s) }) {
		closed = 0o711
	}
	info, err := os.Stat(c.DataDir)
	if err != nil || info.Mode().Perm()&^closed == 0 {
		return err
	}
	return os.Chmod(c.DataDir, info.Mode().Perm()&closed)
}

// shared are the configured paths that others than the agent use.
func shared(c *config.Config) []string {
	all := []string{c.MySQL.DataDir, c.MySQL.Socket, c.MySQL.PidFile, c.MySQL.LogFile, c.MySQL.DefaultsFile, c.MySQL.Mysqld, c.Archive.Dir}
	return slices.DeleteFunc(all, func(path string) bool { return path == "" })
}

// noteForClients has the commands on this host find an agent that was started with flags only:
// no configuration file tells them its address and its secret.
func (a *Agent) noteForClients() error {
	path := filepath.Join(a.cfg.RuntimeDir, locate.NoteFile)
	if a.cfg.Secret != "" && a.cfg.SecretPath == "" { // it is in a configuration file, and is not copied out of there
		_ = os.Remove(path)
		return nil
	}
	text := fmt.Sprintf("# Written by the agent, for the commands on this host.\nlisten = %q\nadvertise = %q\ndata_dir = %q\n", a.cfg.Listen, a.cfg.Advertise, a.cfg.DataDir)
	if a.cfg.SecretPath != "" {
		text += fmt.Sprintf("secret_file = %q\n", a.cfg.SecretPath)
	}
	if a.cfg.Witness {
		text += "witness = true\n"
	} else {
		text += fmt.Sprintf("\n[mysql]\ndata_dir = %q\n", a.cfg.MySQL.DataDir)
	}
	return os.WriteFile(path, []byte(text), 0o600)
}
