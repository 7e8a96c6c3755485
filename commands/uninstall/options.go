// This file puts the options that the agent gave mysqld into the server's own configuration.

package uninstall

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/mysqlctl/option"
	"ha/mysqlctl/optionfile"
	"ha/mysqlctl/osuser"
)

// optionFileName usually sorts last, because the last value of an option wins.
const optionFileName = "zz-replication.cnf"

// placeOptions returns the last of the files that the server's unit reads, and the path for the new options. It refuses
// if the unit does not read agents, the my.cnf of the agent's configuration.
func placeOptions(read []string, agents string) (myCnf, file string, err error) {
	myCnf, found := read[0], agents == ""
	wanted, _ := filepath.EvalSymlinks(agents)
	for _, name := range read {
		if fsutil.MayExist(name) {
			myCnf = name
		}
		found = found || slices.ContainsFunc(optionfile.Paths(name), func(path string) bool {
			resolved, err := filepath.EvalSymlinks(path)
			return err == nil && resolved == wanted
		})
	}
	if !found {
		return "", "", coded.Refused(coded.CodeSettingsLost, "the server's own unit does not read %s", agents).
			WithHint("add the line `!include %s` to %s, and try again", agents, myCnf)
	}
	text, _ := os.ReadFile(myCnf) // a missing file is created
	dir := filepath.Dir(myCnf)
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if include, _ := optionfile.ParseInclude(line); include.IsDir {
			dir = include.Path
		} else if line != "" && line[0] != '#' && line[0] != ';' { // this line would override the directory
			dir = filepath.Dir(myCnf)
		}
	}
	files := optionfile.Include{Path: dir, IsDir: true}.Files()
	if len(files) > 0 && filepath.Base(slices.Max(files)) > optionFileName { // so would this file
		dir = filepath.Dir(myCnf)
	}
	return myCnf, filepath.Join(dir, optionFileName), nil
}

// relocate replaces the paths that belong to ha in the options and in the source's settings.
func (u *Uninstall) relocate() {
	m := &u.cfg.MySQL
	u.Copies = map[string]string{}
	var kept []string
	for _, arg := range u.Options {
		switch o := option.Option(arg); {
		case o.Name() == "log_error" && m.Found.LogFile:
			continue
		case o.Name() == "socket":
			u.Socket = cmp.Or(m.SocketLink, o.Text())
			arg = "--socket=" + u.Socket
		case o.Text() == filepath.Join(m.DataDir, "ha.server.pem"):
			u.Copies[o.Text()] = filepath.Join(filepath.Dir(u.MyCnf), "replication-server.pem")
			arg = strings.Replace(arg, o.Text(), u.Copies[o.Text()], 1)
		}
		kept = append(kept, arg)
	}
	if u.isPrimary() && !u.readOnlyInMyCnf { // read-only=OFF would override a later read_only=ON in my.cnf
		kept = slices.DeleteFunc(kept, isReadOnly)
	}
	u.Options = kept
	if u.Source == nil {
		return
	}
	if name := filepath.Base(u.Source.Also["SSL_CA"]); strings.HasPrefix(name, "ha.") {
		u.Source.Also["SSL_CA"] = filepath.Join(m.DataDir, "replication-ca.pem")
		u.Copies[filepath.Join(m.DataDir, name)] = u.Source.Also["SSL_CA"]
	}
}

// OptionFile shows the options that the server gets, without the values of secrets.
func (u *Uninstall) OptionFile() string {
	if u.File == "" {
		return ""
	}
	text := u.File + " would set:\n"
	for _, line := range merged(formerLines(u.MyCnf), u.Options) {
		if o := optionIn(line); o == "" || line[0] == ';' { // a comment may hold a secret too
			continue
		} else if o.IsSecret() {
			line = option.New(o.Name(), "*****").Line()
		}
		text += "  " + line + "\n"
	}
	return text
}

// merged returns the option file's lines with the new options. The file exists if the server has left a cluster before, and
// its other options have been part of my.cnf since.
func merged(former, options []string) []string {
	var kept, lines []string
	for _, arg := range options {
		lines = append(lines, option.Option(arg).Line())
	}
	names := option.Parse(options)
	for _, line := range former {
		if o := optionIn(line); !slices.Contains(lines, line) && !isReadOnly(string(o)) && (!names.Has(o.Name()) || o.IsRepeatable()) {
			kept = append(kept, line)
		}
	}
	return append(kept, lines...)
}

// writeOptions writes the option file and the certificates, and makes my.cnf include the file.
func (u *Uninstall) writeOptions() error {
	for from, to := range u.Copies {
		text, err := os.ReadFile(from)
		if err == nil {
			err = u.install(to, text, 0o640)
		}
		if err != nil {
			return err
		}
	}
	mode := os.FileMode(0o644) // clients read my.cnf too
	former := formerLines(u.MyCnf)
	if slices.ContainsFunc(slices.Concat(former, u.Options), func(arg string) bool { return option.Option(arg).IsSecret() }) {
		mode = 0o640
	}
	text := "# Written by `ha uninstall`. These options override the rest of my.cnf.\n[mysqld]\n" + strings.Join(merged(former, u.Options), "\n") + "\n"
	if err := u.install(u.File, []byte(text), mode); err != nil {
		return err
	}
	return u.includeLast()
}

// install writes a file that belongs to mysqld's group, regardless of the umask.
func (u *Uninstall) install(path string, text []byte, mode os.FileMode) error {
	owner, err := osuser.Lookup(u.cfg.MySQL.User)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY|syscall.O_NOFOLLOW, mode)
	if err != nil {
		return err
	}
	return fsutil.Install(f, path, text, errors.Join(f.Chown(-1, owner.GID), f.Chmod(mode)))
}
