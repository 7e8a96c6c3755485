// This file reads credential files, and refuses those that all users can read.

package config

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// ReadPrivate reads a file that holds a credential, and fails if all users may access it. If the file does
// not exist, the error ends with the advice in missing.
func ReadPrivate(path, missing string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", path, Cause(err), missing)
	}
	if exposed(path, info) {
		return nil, fmt.Errorf("%s is readable by all users of this host: chmod 600 %s", path, path)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: run ha as the file's owner, or change the file's permissions", path, Cause(err))
	}
	return b, nil
}

// exposed reports whether all users of the host may access a file. Container runtimes mount secrets with
// mode 0444, in /run/secrets or as single files. The mode of those does not show who can reach them on the host.
func exposed(path string, info fs.FileInfo) bool {
	path = absolute(path)
	if info.Mode().Perm()&0o007 == 0 || Within("/run/secrets", path) || Within("/var/run/secrets", path) {
		return false
	}
	mounts, _ := os.ReadFile("/proc/self/mounts")
	return !strings.Contains(string(mounts), " "+path+" ")
}
