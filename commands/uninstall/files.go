package uninstall

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"ha/config"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/option"
	"ha/raftnode"
)

// stateFiles returns the names of the files to delete in a place, which may also hold data, backups and the operator's
// own files. The journal is needed until the last step has finished.
func stateFiles(place statefile.Place) (patterns []string) {
	for _, f := range statefile.All() {
		if f.Place == place && f != statefile.Uninstall {
			patterns = append(patterns, f.Name)
		}
	}
	return patterns
}

// removeFiles deletes ha's state and retires its configuration.
func (u *Uninstall) removeFiles(context.Context) error {
	c := &u.cfg
	log := filepath.Join(c.DataDir, "log")
	err := errors.Join(
		removeMatching(c.DataDir, stateFiles(statefile.Agent)...),
		removeMatching(c.RuntimeDir, stateFiles(statefile.Runtime)...),
		removeMatching(c.RuntimeDir, statefile.LogMark.Name, "ha-*.sock"),
		removeMatching(log, "*"))
	for _, name := range append(raftnode.Files(), config.UploadDir) { // the latter has only copies of mysqld's logs
		err = errors.Join(err, os.RemoveAll(filepath.Join(c.DataDir, name)))
	}
	for _, dir := range []string{log, filepath.Join(c.DataDir, config.SpoolDir), c.RuntimeDir} {
		_ = syscall.Rmdir(dir) // only if it is empty
	}
	if !c.Witness {
		err = errors.Join(err, u.removeServerFiles())
	}
	if err != nil || u.retired {
		return err
	}
	return os.Rename(u.path, u.path+retiredSuffix)
}

func (u *Uninstall) removeServerFiles() error {
	dir := u.cfg.MySQL.DataDir
	uuid, err := mysqlctl.ServerUUIDIn(dir)
	if _, ours := gtid.ServerIDOf(uuid); ours {
		err = removeMatching(dir, statefile.Identity.Name)
	}
	for _, name := range []string{"log_bin_index", "relay_log_index"} {
		if index := option.Parse(u.Options).Text(name); filepath.IsAbs(index) {
			err = errors.Join(err, removeMatching(filepath.Dir(index), filepath.Base(index)+".ha"))
		}
	}
	return errors.Join(err, removeMatching(dir, stateFiles(statefile.Server)...))
}

// removeMatching deletes the files in dir that match a pattern. It never deletes a directory.
func removeMatching(dir string, patterns ...string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if !e.IsDir() && slices.ContainsFunc(patterns, func(p string) bool {
			matches, _ := filepath.Match(p, e.Name())
			return matches
		}) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return err
}
