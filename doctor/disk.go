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

	"golang.org/x/sys/unix"

	"ha/coded"
	"ha/config"
	"ha/internal/size"
	"ha/mysqlctl"
	"ha/xtra"
)

const (
	// fewInodes is less than a copy of a small server needs.
	fewInodes = 1000
	// longLog is more than a log has that somebody looks after.
	longLog = 2 << 30
)

// mounted finds a disk that is not there yet.
func (h *Host) mounted() []finding {
	if e := (*coded.Error)(nil); errors.As(h.Missing(), &e) {
		return []finding{{code: e.Word, text: e.Msg, do: e.Hint}}
	}
	return nil
}

// place says why the data could not be replaced by a copy.
func (h *Host) place(ctx context.Context) (out []finding) {
	if h.mounted() != nil {
		return nil // what is there is another disk's
	}
	dir := h.Config.MySQL.DataDir
	p := xtra.Place{DataDir: dir}
	if err := p.Check(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		out = append(out, finding{code: coded.CodePlace, text: err.Error(), do: "let mysql.data_dir be a directory, or a disk, that the agent may write, with no other disk among the data: until then they cannot be replaced by a copy, nor restored"})
	}
	if option, err := mysqlctl.Outside(ctx, h.Mysqld); err == nil && option != "" {
		out = append(out, finding{code: coded.CodePlace, text: "files of the data are elsewhere (" + option + ")", do: "move them into " + dir + ": until then the data cannot be replaced by a copy"})
	}
	if space, err := p.Space(); err == nil && !space.Fits(p.DataSize()) {
		out = append(out, finding{code: coded.CodeNoSpace, text: fmt.Sprintf("the data take %s and %s are free, of which ha leaves %s", size.Text(p.DataSize()), size.Text(space.Free), size.Text(space.Reserve)), do: "make room for a second copy of the data: a rebuild needs it"})
	}
	return out
}

// disks looks at what the data are on, MySQL's and the agent's.
func (h *Host) disks() (out []finding) {
	seen := map[string]bool{}
	for _, d := range []struct{ dir, whose string }{{h.Config.MySQL.DataDir, "MySQL's data"}, {h.Config.DataDir, "the agent's data"}} {
		m := h.mountOf(d.dir)
		if m.on == "" || seen[m.on] {
			continue
		}
		seen[m.on] = true
		say := func(code, text string) {
			out = append(out, finding{code: code, text: fmt.Sprintf("%s (%s): %s", d.whose, d.dir, text)})
		}
		switch {
		case strings.HasPrefix(m.kind, "nfs"), slices.Contains([]string{"cifs", "smb3", "fuse.sshfs"}, m.kind):
			say(coded.CodeNetworkDisk, "they are on a network file system ("+m.kind+"): when the network is gone mysqld hangs, and so does whoever looks at it")
		case m.kind == "tmpfs", m.kind == "ramfs":
			say(coded.CodeMemoryDisk, "they are in memory ("+m.kind+"): a power loss, or a boot, takes all of them")
		}
		if m.readOnly {
			say(coded.CodeReadOnlyFS, m.on+" is mounted read-only")
			continue
		}
		var st unix.Statfs_t
		if err := unix.Statfs(d.dir, &st); err == nil && st.Files > 0 && st.Ffree < fewInodes { // some have no such limit, and say 0
			say(coded.CodeInodes, fmt.Sprintf("%s has room for %d more files", m.on, st.Ffree))
		}
	}
	return out
}

// mount is a line of mountinfo.
type mount struct {
	on, kind string
	readOnly bool
}

// mountOf finds what a directory is on.
func (h *Host) mountOf(dir string) (best mount) {
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	octal := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	for line := range strings.Lines(h.read("/proc/thread-self/mountinfo")) {
		// id parent device root on options optional... - kind what options
		before, after, ok := strings.Cut(line, " - ")
		fields, kind := strings.Fields(before), strings.Fields(after)
		if !ok || len(fields) < 6 || len(kind) < 3 {
			continue
		}
		on := octal.Replace(fields[4])
		if config.Within(on, dir) && len(on) >= len(best.on) { // what was mounted last is on top
			best = mount{on, kind[0], hasWord(fields[5], "ro") || hasWord(kind[2], "ro")}
		}
	}
	return best
}

func hasWord(list, word string) bool { return slices.Contains(strings.Split(list, ","), word) }

// longLogs are logs that nobody rotates.
func (h *Host) longLogs(files ...string) (out []finding) {
	for _, name := range files {
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && info.Size() > longLog && !h.rotated(name) {
			out = append(out, finding{code: coded.CodeLongLog, text: fmt.Sprintf("%s has %s, and nobody rotates it", name, size.Text(info.Size()))})
		}
	}
	return out
}

// rotated says that logrotate is told of a file.
func (h *Host) rotated(name string) bool {
	files, _ := filepath.Glob(h.path("/etc/logrotate.d/*"))
	for _, file := range append(files, h.path("/etc/logrotate.conf")) {
		text, _ := os.ReadFile(file)
		for _, word := range strings.Fields(string(text)) {
			if is, err := filepath.Match(strings.Trim(word, `"'{`), name); err == nil && is {
				return true
			}
		}
	}
	return false
}
