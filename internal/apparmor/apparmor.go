// Package apparmor reads and extends the profile that a package has installed for mysqld. It understands the plain
// file rules of those profiles, and no more.
package apparmor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

const profileDir = "/etc/apparmor.d"

// Profile is an enforced profile of the server.
type Profile struct {
	root, name string
}

// File returns the package's file.
func (p *Profile) File() string { return filepath.Join(profileDir, p.name) }

// Local returns the file for the operator's rules.
func (p *Profile) Local() string { return filepath.Join(profileDir, "local", p.name) }

// Enforced returns the profile of the server's package, or nil if none is enforced. root is the prefix of the
// system's files.
func Enforced(root string) *Profile {
	loaded, err := os.ReadFile(filepath.Join(root, "/sys/kernel/security/apparmor/profiles"))
	for _, known := range []struct{ program, file string }{
		{"mariadbd", "mariadbd"}, {"mariadbd", "usr.sbin.mariadbd"}, {"mysqld", "usr.sbin.mysqld"},
	} {
		p := &Profile{root, known.file}
		hasRules := strings.Contains(p.rules(), "{") // MariaDB's file was only a comment before 11.8.6
		enforced := bytes.Contains(loaded, []byte(known.program+" (enforce)"))
		if errors.Is(err, os.ErrPermission) { // only root can see the list
			enforced = hasRules && p.read("/sys/module/apparmor/parameters/enabled") == "Y\n"
		}
		if enforced && (hasRules || known.program == "mysqld") {
			return p
		}
	}
	return nil
}

// Confining is like Enforced, but also returns nil if the profile is not that of the given program.
func Confining(mysqld string) *Profile {
	path, _ := exec.LookPath(mysqld) // no profile matches an empty path
	if filepath.Dir(Resolve(path)) != "/usr/sbin" {
		return nil
	}
	return Enforced("/")
}

func (p *Profile) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(p.root, name)) // a missing file has no rules
	return string(text)
}

var (
	comment   = regexp.MustCompile(`(?m)#.*$`)
	writeRule = regexp.MustCompile(`(/[^\s"]*)"?\s+[a-z]*w[a-z]*\s*,`)
	glob      = strings.NewReplacer(`\*\*`, `.*`, `\*`, `[^/]*`, `\?`, `[^/]`, `\{`, `(?:`, `,`, `|`, `\}`, `)`, `\[`, `[`, `\]`, `]`)
	// expansions are the variables and includes that matter to mysqld's files.
	expansions = strings.NewReplacer("@{run}", "/{,var/}run", "<abstractions/user-tmp>", "\n/{,var/}tmp/** rw,")
)

func (p *Profile) rules() string {
	return comment.ReplaceAllString(expansions.Replace(p.read(p.File())+"\n"+p.read(p.Local())), "")
}

// MayWrite reports whether a rule lets mysqld write a file.
func (p *Profile) MayWrite(path string) bool {
	for _, rule := range writeRule.FindAllStringSubmatch(p.rules(), -1) {
		if matches, _ := regexp.MatchString("^"+glob.Replace(regexp.QuoteMeta(rule[1]))+"$", Resolve(path)); matches {
			return true
		}
	}
	return false
}

// Advice says how to add rules by hand.
func (p *Profile) Advice(rules string) string {
	return "add `" + rules + "` to " + p.Local() + ", then: apparmor_parser -r " + p.File()
}

// Extend adds rules to the local file, and loads the profile again.
func (p *Profile) Extend(ctx context.Context, rules string) error {
	f, err := os.OpenFile(filepath.Join(p.root, p.Local()), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	if _, err = f.WriteString("\n" + rules + " # copies and sockets of ha\n"); err == nil {
		err = p.load(ctx)
	}
	if err != nil { // the rules must not look as if they were in force
		return errors.Join(err, f.Truncate(info.Size()), f.Close())
	}
	return errors.Join(f.Sync(), f.Close())
}

func (p *Profile) load(ctx context.Context) error {
	if out, err := exec.CommandContext(ctx, "apparmor_parser", "-r", filepath.Join(p.root, p.File())).CombinedOutput(); err != nil {
		return fmt.Errorf("apparmor_parser -r %s failed: %w: %s", p.File(), err, bytes.TrimSpace(out))
	}
	return nil
}

// Resolve resolves the symbolic links in a path, such as /var/run, as AppArmor does. The end of the path need not exist.
func Resolve(path string) string {
	if to, err := filepath.EvalSymlinks(path); err == nil || path == filepath.Dir(path) {
		return to
	}
	return filepath.Join(Resolve(filepath.Dir(path)), filepath.Base(path))
}
