// This file checks, before mysqld is stopped, that the server's own unit would start the same server again.

package uninstall

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"ha/health/doctor"
	"ha/internal/coded"
	"ha/internal/systemctl"
)

// frozenFile keeps Debian's mysql.service from starting. An interrupted dpkg leaves it behind: see deploy/packages/dpkg.cfg.
const frozenFile = "/etc/mysql/FROZEN"

var (
	serverProgram = regexp.MustCompile(`(?:path=|exec )(/\S*/(?:mysqld|mariadbd))\s`)
	homeDirectory = regexp.MustCompile(`^/(home|root)(/|$)`)
)

// service is the server's own unit.
type service struct {
	name, user, execStart        string
	active, protectsHome, frozen bool
}

// server is the mysqld that runs now. Its program is empty if it is unknown.
type server struct{ unit, user, program, dataDir string }

func readService(ctx context.Context, name string) service {
	s := service{
		name:         systemctl.Property(ctx, name, "Id"), // an alias cannot be enabled
		user:         systemctl.Property(ctx, name, "User"),
		execStart:    systemctl.Property(ctx, name, "ExecStart"),
		active:       systemctl.Property(ctx, name, "ActiveState") == "active",
		protectsHome: systemctl.Property(ctx, name, "ProtectHome") == "yes",
	}
	_, err := os.Lstat(frozenFile)
	s.frozen = err == nil && s.name == "mysql.service"
	return s
}

func (u *Uninstall) runningServer() server {
	pid, unit, _ := doctor.NewHost(&u.cfg, "").ExistingMysqld()
	program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)) // the agent refuses if mysqld is down
	return server{unit, u.cfg.MySQL.User, strings.TrimSuffix(program, " (deleted)"), resolved(u.cfg.MySQL.DataDir)}
}

func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

// checkCanRun refuses a unit that cannot take the server over.
func (s service) checkCanRun(m server) error {
	switch program := serverProgram.FindStringSubmatch(s.execStart); { // nil for a wrapper script
	case s.active && m.unit != s.name:
		return coded.Refused(coded.CodeNotReady, "%s already runs another server than the one in %s", s.name, m.dataDir).
			WithHint("move that server to a unit and a my.cnf of its own, or if you do not need it: systemctl stop %s", s.name)
	case s.user != "" && s.user != m.user:
		return coded.Refused(coded.CodeNotReady, "%s would run mysqld as %s instead of %s", s.name, s.user, m.user).
			WithHint("set User= with: systemctl edit %s", s.name)
	case program != nil && m.program != "" && resolved(program[1]) != m.program:
		return coded.Refused(coded.CodeNotReady, "%s would open the data with %s instead of %s", s.name, program[1], m.program).
			WithHint("set ExecStart= with: systemctl edit --full %s", s.name)
	case s.protectsHome && homeDirectory.MatchString(m.dataDir):
		return coded.Refused(coded.CodeNotReady, "%s has no access to %s", s.name, m.dataDir).WithHint("set ProtectHome=no with: systemctl edit %s", s.name)
	case s.frozen:
		return coded.Refused(coded.CodeNotReady, "%s does not start while %s exists", s.name, frozenFile).
			WithHint("wait for apt to finish; if the file stays, follow the advice in it")
	}
	return nil
}
