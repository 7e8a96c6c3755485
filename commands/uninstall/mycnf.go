// This file reads what my.cnf already sets, including the option file of an earlier uninstall.

package uninstall

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"ha/internal/fsutil"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/option"
	"ha/mysqlctl/optionfile"
)

var (
	serverGroup = regexp.MustCompile(`(?i)^\[\s*(mysqld|mariadbd?|server|client-server|galera)(-[\d.]+)?\s*\]`)
	ownInclude  = regexp.MustCompile(`(?m)^!include (.*/)?` + regexp.QuoteMeta(optionFileName) + `$\n?`)
)

func isOwnFile(path string) bool { return filepath.Base(path) == optionFileName }

func isReadOnly(arg string) bool {
	return strings.TrimPrefix(option.Name(arg), "super_") == "read_only"
}

// optionIn returns the option in a line, exactly enough to tell its name and whether it is off.
func optionIn(line string) option.Option {
	line, _, _ = strings.Cut(line, "#")
	return option.Option(strings.NewReplacer(" ", "", "\t", "", `"`, "", "'", "").Replace(line))
}

// walk visits the lines of the server's groups in the order in which mysqld reads them.
func walk(path string, depth int, visit func(file, line string)) {
	text, err := os.ReadFile(path)
	if err != nil || depth > optionfile.MaxIncludeDepth {
		return
	}
	forServer := false
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if include, ok := optionfile.ParseInclude(line); ok {
			for _, file := range include.Files() {
				walk(file, depth+1, visit)
			}
		} else if strings.HasPrefix(line, "[") {
			forServer = serverGroup.MatchString(line)
		} else if forServer && line != "" {
			visit(path, line)
		}
	}
}

// setsReadOnly reports whether one of the operator's files turns read_only on.
func setsReadOnly(myCnfs []string) (on bool) {
	for _, path := range myCnfs {
		walk(path, 0, func(file, line string) {
			o := optionIn(line)
			on = on || !isOwnFile(file) && isReadOnly(string(o)) && !datadir.SameValue(o.Value(), "OFF")
		})
	}
	return on
}

// formerLines returns the lines of an earlier option file that no later line of my.cnf overrides.
func formerLines(myCnf string) (lines []string) {
	walk(myCnf, 0, func(file, line string) {
		o := optionIn(line)
		lines = slices.DeleteFunc(lines, func(old string) bool {
			return old == line || o != "" && !o.IsRepeatable() && optionIn(old).Name() == o.Name()
		})
		if isOwnFile(file) {
			lines = append(lines, line)
		}
	})
	return lines
}

// includeLast makes my.cnf read the option file last, and deletes an earlier one in another directory.
func (u *Uninstall) includeLast() error {
	include := "!include " + u.File + "\n"
	info, err := os.Stat(u.MyCnf)
	if os.IsNotExist(err) {
		return u.install(u.MyCnf, []byte(include), 0o644)
	} else if err != nil {
		return err
	}
	old, err := os.ReadFile(u.MyCnf)
	if err != nil {
		return err
	}
	before, text := optionfile.Paths(u.MyCnf), ownInclude.ReplaceAllString(string(old), "")
	if filepath.Dir(u.File) == filepath.Dir(u.MyCnf) {
		text = strings.TrimRight(text, "\n") + "\n\n" + include
	}
	if text != string(old) {
		target, err := filepath.EvalSymlinks(u.MyCnf)
		if err == nil {
			err = replaceLike(target, text, info)
		}
		if err != nil {
			return err
		}
	}
	current, err := os.Stat(u.File)
	for _, path := range before {
		if other, missing := os.Stat(path); err == nil && missing == nil && isOwnFile(path) && !os.SameFile(other, current) {
			err = os.Remove(path)
		}
	}
	return err
}

// replaceLike replaces a file, and gives it the owner and the mode in info.
func replaceLike(path, text string, info os.FileInfo) error {
	f, err := os.OpenFile(path+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok {
		err = f.Chown(int(owner.Uid), int(owner.Gid))
	}
	return fsutil.Install(f, path, []byte(text), errors.Join(err, f.Chmod(info.Mode())))
}
