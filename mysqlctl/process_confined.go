// This file says what mysqld's AppArmor profile lacks for a server, and labels its data for SELinux.

package mysqlctl

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"ha/internal/apparmor"
	"ha/internal/coded"
	"ha/internal/selinux"
)

// ErrConfined means that mysqld has failed, and that its AppArmor profile denies it a file that it needs.
var ErrConfined = errors.New("AppArmor denies mysqld access")

// DeniedRules returns the rules that a profile lacks for this server, or "". With copies, they include the directories
// and sockets of the temporary servers beside it.
func (c Config) DeniedRules(p *apparmor.Profile, copies bool) string {
	suffix := ""
	if copies {
		suffix = ".scratch"
	}
	var rules []string
	dir := apparmor.Resolve(filepath.Clean(c.DataDir))
	if !p.MayWrite(dir + suffix + "/ibdata1") {
		rules = append(rules, dir+"** rwk,")
	}
	link := filepath.Join(apparmor.Resolve(filepath.Dir(filepath.Clean(c.DataDir))), filepath.Base(c.DataDir))
	if copies && link != dir && !p.MayWrite(link+".run/mysqld.sock") { // commands without an agent put their socket there
		rules = append(rules, link+"** rwk,")
	}
	for _, file := range []string{c.Socket, c.PidFile, c.LogFile} {
		if file == "" {
			continue
		}
		path := apparmor.Resolve(file)
		rule := filepath.Dir(path) + "/** rwk,"
		needed := path + suffix
		if file == c.LogFile {
			needed = path
		}
		if sharesDirectory := file == c.LogFile || filepath.Dir(path) == filepath.Dir(dir); sharesDirectory {
			rule = path + "* rwk,"
		}
		covered := strings.HasPrefix(path, dir) && slices.Contains(rules, dir+"** rwk,")
		if !p.MayWrite(needed) && !covered && !slices.Contains(rules, rule) {
			rules = append(rules, rule)
		}
	}
	return strings.Join(rules, " ")
}

// blameConfinement explains a failure of mysqld if its profile lacks a rule. mysqld itself reports only an errno, or
// nothing if it cannot open its error log.
func (c Config) blameConfinement(failure error) error {
	p := apparmor.Confining(c.Mysqld)
	if p == nil {
		return failure
	}
	rules := c.DeniedRules(p, false)
	if rules == "" {
		return failure
	}
	return fmt.Errorf("%s: %w: %s (%w)", coded.CodeAppArmor, ErrConfined, p.Advice(rules), failure)
}

// labelNewData gives new and copied data the SELinux label without which a confined mysqld cannot open them.
func (s *Files) labelNewData() {
	if s.hasStarted() {
		return
	}
	if err := selinux.LabelData(s.cfg.DataDir); err != nil {
		s.log.Warn("cannot label the data for SELinux: if mysqld is denied access, run restorecon -R on the directory", "dir", s.cfg.DataDir, "err", err)
	}
}
