// Package selinux gives the files of a server the label that SELinux expects.
package selinux

import (
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	attribute = "security.selinux"
	// dataType is the type of a server's data in the policies of Red Hat and Debian.
	dataType = "mysqld_db_t"
)

// LabelData labels a directory and all that it holds as a server's data. Files that are created beside the data
// directory get the label of its parent, and keep it when they are moved. Without SELinux, it does nothing.
func LabelData(dir string) error {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	label, differs := asData(labelOf(dir))
	if !differs {
		return nil
	}
	var paths []string
	err = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		paths = append(paths, path)
		return err
	})
	for i := len(paths) - 1; i >= 0 && err == nil; i-- { // dir comes last, because its label says that all is done
		err = unix.Lsetxattr(paths[i], attribute, []byte(label), 0)
	}
	return err
}

// LabelFile lets a confined server use a file or directory that was made for it.
func LabelFile(path string) error {
	if label, differs := asData(labelOf(path)); differs {
		return unix.Lsetxattr(path, attribute, []byte(label), 0)
	}
	return nil
}

// Restore gives a new directory the label that the policy has for its path, or else that of LabelFile.
func Restore(dir string) error {
	if labelOf(dir) == "" {
		return nil
	}
	_ = exec.Command("restorecon", dir).Run() // LabelFile checks the result
	return LabelFile(dir)
}

// labelOf returns "" if a file has no label.
func labelOf(path string) string {
	buffer := make([]byte, 256)
	n, err := unix.Lgetxattr(path, attribute, buffer)
	if err != nil {
		return ""
	}
	return strings.TrimRight(string(buffer[:n]), "\x00")
}

// asData returns a label such as system_u:object_r:var_lib_t:s0 with the type of data. The server's other types stay, and so does
// that of a container's volume.
func asData(label string) (string, bool) {
	const typeField = 2
	fields := strings.Split(label, ":")
	if len(fields) <= typeField || strings.HasPrefix(fields[typeField], "mysqld_") || strings.HasPrefix(fields[typeField], "container_") {
		return label, false
	}
	fields[typeField] = dataType
	return strings.Join(fields, ":"), true
}
