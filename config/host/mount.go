package host

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/config"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/statefile"
	"ha/raftnode"
)

// fstab is the file that lists the file systems to mount at boot.
const fstab = "/etc/fstab"

// CheckMounted returns an error if path belongs on a disk that is not mounted. This can happen if the disk has
// "nofail" in /etc/fstab. Files created at path now would be hidden as soon as the disk is mounted.
func CheckMounted(path string) error {
	path = ResolveLinks(path)
	now, err := MountPoints()
	if err != nil {
		return nil // without /proc the mounts are unknown
	}
	for dir := path; ; dir = filepath.Dir(dir) {
		if dir == "/" || slices.Contains(now, dir) { // path is on this mounted file system, so mount points further up do not matter
			return nil
		}
		mark := mountMark(dir)
		_, err := os.Lstat(mark)
		marked := !fsutil.IsAbsent(err) && !errors.Is(err, fs.ErrPermission) // without access, nothing can be created there either
		wanted := slices.Contains(shouldBeMounted(fstab), dir)
		if !marked && !wanted {
			continue
		}
		e := coded.Coded(coded.CodeNotMounted, "%s is empty, and the disk that belongs on %s is not mounted: refusing to create new files there", path, dir)
		why := "correct its line in " + fstab
		if marked {
			why = "remove " + mark
		}
		return e.WithHint("mount the disk: mount %s; if the disk is no longer used, %s", dir, why)
	}
}

// CheckMounts runs before an agent starts. It returns an error if the node's data directories look
// empty only because their disk is not mounted. Otherwise it records which disk holds the agent's data.
func CheckMounts(c *config.Config) error {
	if _, err := os.Stat(filepath.Join(c.DataDir, raftnode.IDFile)); err == nil {
		RecordMount(c.DataDir)
		return nil
	}
	if err := CheckMounted(c.DataDir); err != nil {
		return err
	}
	if entries, err := os.ReadDir(c.MySQL.DataDir); !c.Witness && (err != nil || len(entries) == 0) {
		if err := CheckMounted(c.MySQL.DataDir); err != nil {
			return err
		}
	}
	RecordMount(c.DataDir)
	return nil
}

// NotMounted returns an error if a configured file is missing because its disk is not mounted.
// Unlike a configuration error, this error has an exit code that makes systemd restart the agent.
func NotMounted(c *config.Config) error {
	for _, file := range []string{c.SecretFile, c.MySQL.Mysqld, c.MySQL.DefaultsFile} {
		if _, err := os.Stat(file); file != "" && errors.Is(err, fs.ErrNotExist) {
			if err := CheckMounted(file); err != nil {
				return err
			}
		}
	}
	return nil
}

// MissingDisk returns an error if a disk that the configuration needs is not mounted.
func MissingDisk(c *config.Config) error {
	if err := NotMounted(c); err != nil {
		return err
	}
	for _, dir := range []string{c.DataDir, c.MySQL.DataDir} {
		if entries, err := os.ReadDir(dir); dir != "" && (err != nil || len(entries) == 0) {
			if err := CheckMounted(dir); err != nil {
				return err
			}
		}
	}
	return nil
}

// RecordMount creates a marker file next to the mount point, if path or its parent directory is one.
// The marker lets [CheckMounted] notice later that the disk is not mounted.
func RecordMount(path string) {
	now, err := MountPoints()
	if err != nil {
		return
	}
	path = ResolveLinks(path)
	for _, dir := range []string{path, filepath.Dir(path)} {
		if dir == "/" || !slices.Contains(now, dir) {
			continue
		}
		if _, err := os.Lstat(mountMark(dir)); errors.Is(err, fs.ErrNotExist) {
			// If the marker cannot be written, go on without it.
			_ = statefile.MountMark.At(mountMark(dir)).Write([]byte("A disk belongs on " + dir +
				": ha keeps data on it. Remove this file if that is no longer true.\n"))
		}
		return
	}
}

func mountMark(dir string) string {
	return filepath.Join(filepath.Dir(dir), "."+filepath.Base(dir)+".ha-mount")
}

// ResolveLinks resolves the symbolic links in the part of path that exists.
func ResolveLinks(path string) string {
	path = filepath.Clean(path)
	for dir := path; ; dir = filepath.Dir(dir) {
		if real, err := filepath.EvalSymlinks(dir); err == nil {
			return filepath.Join(real, strings.TrimPrefix(path, dir))
		}
		if dir == "/" || dir == "." {
			return path
		}
	}
}

// MountPoints returns the directories on which something is mounted.
func MountPoints() ([]string, error) {
	return column(fsutil.MountInfo, 4)
}

// shouldBeMounted returns the mount points in a file like /etc/fstab.
func shouldBeMounted(file string) []string {
	dirs, _ := column(file, 1) // none if the file cannot be read
	for i := range dirs {
		dirs[i] = ResolveLinks(dirs[i])
	}
	return dirs
}

// column returns the paths in column n of a file like /etc/fstab.
func column(file string, n int) ([]string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	octal := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	var out []string
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) > n && !strings.HasPrefix(fields[0], "#") && strings.HasPrefix(fields[n], "/") {
			out = append(out, octal.Replace(fields[n]))
		}
	}
	return out, nil
}
