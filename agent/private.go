package agent

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/agent/node/lease"
	"ha/api/locate"
	"ha/config"
	"ha/raftnode"
)

// makePrivate takes away from others what they may do with the agent's own files,
// which hold passwords: the data dir may have been there before the agent, with any
// mode. The directory itself is closed where nothing of somebody else is in it;
// mysqld's files are, and its clients, where they are configured to be below.
func makePrivate(c *config.Config) error {
	own := append(raftnode.Files(), lease.TokenFile, peersFile, peersFile+".tmp", locate.NoteFile)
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
