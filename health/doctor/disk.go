package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/config"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/size"
	"ha/mysqlctl"
	"ha/xtra"
)

const (
	// fewInodes is the number of free inodes below which even a small server cannot be cloned.
	fewInodes = 1000
	// longLog is the size above which a log file is assumed not to be rotated.
	longLog = 2 << 30
)

// missingDisk reports a required disk that is not mounted.
func (h *Host) missingDisk() []finding {
	if e := (*coded.Error)(nil); errors.As(h.Missing(), &e) {
		return []finding{{code: e.Code, text: e.Error(), do: e.Hint}}
	}
	return nil
}

// dataDirLayout reports what would prevent replacing the data directory in a rebuild.
func (h *Host) dataDirLayout(ctx context.Context) (out []finding) {
	if h.missingDisk() != nil {
		return nil // the real disk is not mounted, so checking this directory would mislead
	}
	dir := h.Config.MySQL.DataDir
	p := xtra.Place{DataDir: dir}
	if err := p.Check(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		out = append(out, finding{
			code: coded.CodePlace,
			text: err.Error(),
			do: "set mysql.data_dir to a directory or mount point that the agent can write to, with no other mount inside: " +
				"until then the node cannot be rebuilt or restored",
		})
	}
	if option, err := mysqlctl.ExternalDataOption(ctx, h.Mysqld); err == nil && option != "" {
		out = append(out, finding{
			code: coded.CodePlace,
			text: "some data files are outside the data directory (" + option + ")",
			do:   "move them into " + dir + ": until then the node cannot be rebuilt",
		})
	}
	if space, err := p.Space(); err == nil && !space.Fits(p.DataSize()) {
		out = append(out, finding{
			code: coded.CodeNoSpace,
			text: fmt.Sprintf("the data directory uses %s, and its disk has only %s free, of which ha reserves %s",
				size.Text(p.DataSize()), size.Text(space.Free), size.Text(space.Reserve)),
			do: "free up space for a second copy of the data: rebuilding this node clones the new data before it deletes the old",
		})
	}
	return out
}

func isNetworkFS(kind string) bool {
	return strings.HasPrefix(kind, "nfs") || slices.Contains([]string{"cifs", "smb3", "ceph", "fuse.sshfs", "fuse.glusterfs", "fuse.s3fs", "fuse.rclone"}, kind)
}

// disks checks the file systems of MySQL's and the agent's data directories.
func (h *Host) disks() (out []finding) {
	seen := map[string]bool{}
	for _, d := range []struct{ dir, whose string }{{h.Config.MySQL.DataDir, "MySQL's data"}, {h.Config.DataDir, "the agent's data"}} {
		m := h.mountOf(d.dir)
		if m.Point == "" || seen[m.Point] {
			continue
		}
		seen[m.Point] = true
		report := func(code, text string) {
			out = append(out, finding{code: code, text: fmt.Sprintf("%s (%s): %s", d.whose, d.dir, text)})
		}
		switch {
		case isNetworkFS(m.Type):
			report(coded.CodeNetworkDisk, "stored on a network file system ("+m.Type+"): if the network fails, mysqld and anything that monitors it will hang")
		case m.Type == "tmpfs", m.Type == "ramfs":
			report(coded.CodeMemoryDisk, "stored in memory ("+m.Type+"): a power loss or a reboot destroys all of it")
		}
		if m.ReadOnly {
			report(coded.CodeReadOnlyFS, m.Point+" is mounted read-only")
			continue
		}
		if usage, err := fsutil.UsageOf(d.dir); err == nil && usage.Inodes > 0 && usage.FreeInodes < fewInodes { // file systems without an inode limit report 0
			report(coded.CodeInodes, fmt.Sprintf("%s has only %d free inodes", m.Point, usage.FreeInodes))
		}
	}
	return out
}

// mountOf returns the mount that contains dir.
func (h *Host) mountOf(dir string) (best fsutil.Mount) {
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	for _, m := range fsutil.ParseMounts(h.read(fsutil.MountInfo)) {
		if config.Within(m.Point, dir) && len(m.Point) >= len(best.Point) { // a later mount on the same mount point hides earlier ones
			best = m
		}
	}
	return best
}

// longLogs reports large log files that are not rotated.
func (h *Host) longLogs(files ...string) (out []finding) {
	for _, name := range files {
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && info.Size() > longLog && !h.rotated(name) {
			out = append(out, finding{code: coded.CodeLongLog, text: fmt.Sprintf("%s has grown to %s and is not rotated", name, size.Text(info.Size()))})
		}
	}
	return out
}

// rotated reports whether logrotate is configured for a file.
func (h *Host) rotated(name string) bool {
	files, _ := filepath.Glob(h.path("/etc/logrotate.d/*"))
	for _, file := range append(files, h.path("/etc/logrotate.conf")) {
		text, _ := os.ReadFile(file)
		for word := range strings.FieldsSeq(string(text)) {
			if is, err := filepath.Match(strings.Trim(word, `"'{`), name); err == nil && is {
				return true
			}
		}
	}
	return false
}
