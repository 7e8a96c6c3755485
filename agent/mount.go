package agent

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/coded"
	"ha/config"
	"ha/raftnode"
)

// Where Linux says what should be mounted, and what is to the thread that asks.
const (
	fstab      = "/etc/fstab"
	mountsFile = "/proc/thread-self/mountinfo"
)

// checkMounted refuses to make something new in path where a disk that belongs at or
// above it is not mounted: with "nofail" a host starts without it, it may come any
// moment, and what is made meanwhile would be below it.
func checkMounted(path string) error {
	path = existing(path)
	now, err := mountPoints()
	if err != nil {
		return nil //nolint:nilerr // no /proc: nothing can be said
	}
	for dir := path; ; dir = filepath.Dir(dir) {
		if dir == "/" || slices.Contains(now, dir) { // what is above it is hidden
			return nil
		}
		mark := mountMark(dir)
		_, err := os.Lstat(mark)
		marked, wanted := err == nil, slices.Contains(shouldBeMounted(fstab), dir)
		if !marked && !wanted {
			continue
		}
		e := coded.Failed("%s is empty, and no disk is mounted on %s, where one belongs: nothing new is made there", path, dir)
		e.Word = coded.CodeNotMounted
		why := fstab + " names it: correct that line"
		if marked {
			why = "remove " + mark
		}
		return e.WithHint("mount it: mount %s; if there is to be none any more, %s", dir, why)
	}
}

// CheckMounts comes before an agent's start: a new node is not made where an old one may
// be on a disk that comes later, nor beside its data. The disk that it is made on is
// missed from then on.
func CheckMounts(c *config.Config) error {
	if _, err := os.Stat(filepath.Join(c.DataDir, raftnode.IDFile)); err == nil {
		noteMount(c.DataDir)
		return nil
	}
	dirs := []string{c.DataDir}
	if !c.Witness {
		dirs = append(dirs, c.MySQL.DataDir)
	}
	for _, dir := range dirs {
		if entries, err := os.ReadDir(dir); err == nil && len(entries) > 0 && dir != c.DataDir {
			continue // there are data
		}
		if err := checkMounted(dir); err != nil {
			return err
		}
	}
	noteMount(c.DataDir)
	return nil
}

// NotMounted says that a file which the configuration names is missing because its disk is: the
// agent is to be started again then, and not to be given up.
func NotMounted(c *config.Config) error {
	for _, file := range []string{c.SecretFile, c.MySQL.Mysqld, c.MySQL.DefaultsFile} {
		if _, err := os.Stat(file); file != "" && errors.Is(err, fs.ErrNotExist) {
			if err := checkMounted(file); err != nil {
				return err
			}
		}
	}
	return nil
}

// missingDisk says that a disk is not mounted which the configuration needs.
func missingDisk(c *config.Config) error {
	if err := NotMounted(c); err != nil {
		return err
	}
	for _, dir := range []string{c.DataDir, c.MySQL.DataDir} {
		if entries, err := os.ReadDir(dir); dir != "" && (err != nil || len(entries) == 0) {
			if err := checkMounted(dir); err != nil {
				return err
			}
		}
	}
	return nil
}

// noteMount leaves a mark beside the mount point that a directory in use is on, so that
// it is missed when it is not mounted. Only a disk of its own has one: the directory
// itself, or the one that it is in.
func noteMount(path string) {
	now, err := mountPoints()
	if err != nil {
		return
	}
	path = existing(path)
	for _, dir := range []string{path, filepath.Dir(path)} {
		if dir == "/" || !slices.Contains(now, dir) {
			continue
		}
		if _, err := os.Lstat(mountMark(dir)); errors.Is(err, fs.ErrNotExist) {
			// Where it cannot be written there is none.
			_ = os.WriteFile(mountMark(dir), []byte("A disk belongs on "+dir+": ha keeps data on it. Remove this file if it does not any more.\n"), 0o600)
		}
		return
	}
}

func mountMark(dir string) string {
	return filepath.Join(filepath.Dir(dir), "."+filepath.Base(dir)+".ha-mount")
}

// existing follows the links in path, as far as there is something.
func existing(path string) string {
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

// mountPoints are the directories on which something is mounted.
func mountPoints() ([]string, error) {
	return column(mountsFile, 4)
}

// shouldBeMounted are those that a file like /etc/fstab names.
func shouldBeMounted(file string) []string {
	dirs, err := column(file, 1)
	if err != nil {
		return nil
	}
	for i := range dirs {
		dirs[i] = existing(dirs[i])
	}
	return dirs
}

// column reads the paths in one column of such a file.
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
