// Package optionfile follows the !include and !includedir lines of my.cnf. The meaning of the options is left to
// mysqld --print-defaults.
package optionfile

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// MaxIncludeDepth is how deeply mysqld follows !include and !includedir.
const MaxIncludeDepth = 10

// Include is an !include or !includedir line.
type Include struct {
	Path  string
	IsDir bool
}

// ParseInclude parses a line without leading space. It reports whether that is such a line.
func ParseInclude(line string) (Include, bool) {
	if dir, ok := strings.CutPrefix(line, "!includedir"); ok {
		return Include{Path: strings.TrimSpace(dir), IsDir: true}, true
	}
	file, ok := strings.CutPrefix(line, "!include")
	return Include{Path: strings.TrimSpace(file)}, ok
}

// Files returns the files that mysqld reads for the line, in its order.
func (i Include) Files() (paths []string) {
	if !i.IsDir {
		return []string{i.Path}
	}
	entries, _ := os.ReadDir(i.Path) // mysqld reports an unreadable directory
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".cnf" {
			paths = append(paths, filepath.Join(i.Path, e.Name()))
		}
	}
	return paths
}

// optionFiles lists an option file and what it includes.
type optionFiles struct {
	paths  []string // files and directories, including missing ones
	masked []string // options such as password_history, which --print-defaults hides
}

// Paths returns my.cnf and the files and directories that it includes.
func Paths(myCnf string) []string {
	var files optionFiles
	files.read(myCnf, 0)
	return files.paths
}

// Masked returns the options in those files that --print-defaults hides, such as password_history.
func Masked(myCnf string) []string {
	var files optionFiles
	files.read(myCnf, 0)
	return files.masked
}

func (f *optionFiles) read(path string, depth int) {
	if path == "" || depth > MaxIncludeDepth || slices.Contains(f.paths, path) {
		return
	}
	f.paths = append(f.paths, path)
	text, _ := os.ReadFile(path) // mysqld reports an unreadable file
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if include, ok := ParseInclude(line); ok {
			f.include(include, depth+1)
		} else if strings.HasPrefix(line, "password_") || strings.HasPrefix(line, "password-") {
			option, _, _ := strings.Cut(line, "#")
			f.masked = append(f.masked, "--"+strings.Join(strings.Fields(option), ""))
		}
	}
}

func (f *optionFiles) include(include Include, depth int) {
	if include.IsDir {
		f.paths = append(f.paths, include.Path)
	}
	for _, path := range include.Files() {
		f.read(path, depth)
	}
}

// Digest changes whenever the options that mysqld reads from files may have changed. It starts no process.
func Digest(myCnf string) string {
	hash := sha256.New()
	for _, path := range Paths(myCnf) {
		text, err := os.ReadFile(path)
		fmt.Fprintf(hash, "%s %v %s\n", path, err, text)
		if info, err := os.Stat(path); err == nil {
			fmt.Fprintln(hash, info.Mode()) // mysqld ignores a world-writable file
		}
	}
	return string(hash.Sum(nil))
}
