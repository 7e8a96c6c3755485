package fsutil

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Usage describes a file system. Sizes are in bytes.
type Usage struct {
	Size, Free         int64 // Free is what an unprivileged user may use
	Inodes, FreeInodes uint64
	ReadOnly           bool
}

// UsageOf returns the size and free space of dir's file system. It returns errors from statfs unwrapped.
func UsageOf(dir string) (Usage, error) {
	const readOnly = 1 // ST_RDONLY on Linux, MNT_RDONLY on macOS
	var st unix.Statfs_t
	err := unix.Statfs(dir, &st)
	return Usage{int64(st.Blocks) * int64(st.Bsize), int64(st.Bavail) * int64(st.Bsize), st.Files, st.Ffree, st.Flags&readOnly != 0}, err
}

// MountInfo is the file in which Linux lists the mounts that the calling thread sees.
const MountInfo = "/proc/thread-self/mountinfo"

// Mount is a line of [MountInfo].
type Mount struct {
	Point, Type string
	ReadOnly    bool
}

// ParseMounts parses the contents of [MountInfo]. If two mounts share a mount point, the later hides the
// earlier. The procfs library is not used, because it does not unescape paths.
func ParseMounts(text string) (mounts []Mount) {
	octal := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	for line := range strings.Lines(text) {
		// The fields of a line are: id parent device root point options optional... - type source options
		before, after, _ := strings.Cut(line, " - ")
		fields, fs := strings.Fields(before), strings.Fields(after) // the source may be empty
		if len(fields) >= 6 && len(fs) >= 2 {
			options := strings.Split(fields[5]+","+fs[len(fs)-1], ",")
			mounts = append(mounts, Mount{octal.Replace(fields[4]), fs[0], slices.Contains(options, "ro")})
		}
	}
	return mounts
}
