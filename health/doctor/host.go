package doctor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/internal/apparmor"
	"ha/internal/coded"
	"ha/internal/platform"
	"ha/mysqlctl"
	"ha/mysqlctl/process"
)

func (h *Host) read(name string) string {
	text, _ := os.ReadFile(h.path(name))
	return strings.TrimSpace(string(text))
}

// enabledUnits returns the units matching pattern that start at boot.
func (h *Host) enabledUnits(pattern string) []string {
	found, _ := filepath.Glob(h.path("/etc/systemd/system/*.wants/" + pattern))
	return found
}

// mysqlUnits reports services that start their own mysqld.
func (h *Host) mysqlUnits() (out []finding) {
	for _, name := range append(h.enabledUnits("*.service"), h.enabledUnits("*.socket")...) {
		unit := strings.TrimSuffix(filepath.Base(name), ".service")
		if !slices.Contains([]string{"mysql", "mysqld", "mariadb", "mariadb.socket"}, unit) { // an instance (mysqld@x) has its own data directory
			continue
		}
		f := finding{code: coded.CodeMySQLUnit, text: unit + ".service starts its own mysqld at every boot", do: "systemctl disable --now " + unit}
		if strings.HasSuffix(unit, ".socket") {
			f.text = unit + " takes mysqld's port at every boot, and starts its own mysqld"
		}
		if _, ours := h.mysqld(); !ours {
			f.do = "run ha takeover, which disables this service"
		} else if h.Agent && len(h.enabledUnits("ha.service")) > 0 { // disable the unit only if the agent will start mysqld at boot instead
			f.fix = func(context.Context) (string, error) { return disable(name) }
		}
		out = append(out, f)
	}
	return out
}

// SocketUnit returns the enabled socket unit that starts a service on demand, or "".
func (h *Host) SocketUnit(service string) string {
	if unit := strings.TrimSuffix(service, ".service") + ".socket"; service != "" && len(h.enabledUnits(unit)) > 0 {
		return unit
	}
	return ""
}

// disable removes the unit's link, as systemctl disable does. A running mysqld is not affected.
func disable(link string) (string, error) {
	if info, err := os.Lstat(link); err != nil || info.Mode()&os.ModeSymlink == 0 {
		return "", fmt.Errorf("%s is not a symbolic link, so ha cannot disable the service by removing it", link)
	}
	if err := os.Remove(link); err != nil {
		return "", err
	}
	return "the service does not start at boot any more: " + link + " was removed", nil
}

// otherManagers reports other running programs that manage MySQL's primary or IP addresses.
func (h *Host) otherManagers() (out []finding) {
	known := []string{"orchestrator", "xenon", "masterha_manager", "mysync", "mmm_agentd", "replication-man", "keepalived", "pacemakerd"}
	found, _ := filepath.Glob(h.path("/proc/[0-9]*/comm"))
	for _, name := range found {
		text, _ := os.ReadFile(name)
		if comm := strings.TrimSpace(string(text)); slices.Contains(known, comm) {
			pid := filepath.Base(filepath.Dir(name))
			out = append(out, finding{code: coded.CodeOtherManager, text: comm + " runs here (process " + pid + ")",
				do: "if that program manages this MySQL server or its IP address, stop and disable the program first: two managers undo each other's work"})
		}
	}
	return out
}

// mysqld returns the process that uses the data directory, and whether an agent started it.
func (h *Host) mysqld() (pid int, ours bool) {
	if h.Locked == nil {
		return 0, false
	}
	pid, locked := h.Locked(h.Config.MySQL.DataDir)
	if !locked {
		return 0, false
	}
	return pid, mysqlctl.StartedFor(h.commandLine(pid), h.Mysqld.Socket)
}

func (h *Host) commandLine(pid int) []string {
	return process.SplitCommandLine(h.read(fmt.Sprintf("/proc/%d/cmdline", pid)))
}

// ExistingMysqld finds the mysqld that uses the configured data directory, and reports whether an agent started it.
func (h *Host) ExistingMysqld() (pid int, unit string, ours bool) {
	pid, ours = h.mysqld()
	if pid == 0 {
		return 0, "", false
	}
	return pid, h.unitOf(pid), ours
}

// unmanagedMysqld reports a mysqld that uses the data directory but was not started by an agent.
func (h *Host) unmanagedMysqld() []finding {
	pid, unit, ours := h.ExistingMysqld()
	if pid == 0 || ours {
		return nil
	}
	who, do := fmt.Sprintf("process %d", pid), "ha takeover puts this mysqld under the agent's control (docs/start/migrate.md)"
	if unit != "" {
		who += ", started by " + unit
	}
	return []finding{{
		code: coded.CodeMysqldRunning,
		text: "a mysqld runs on " + h.Config.MySQL.DataDir + " (" + who + "), but it was not started by an agent",
		do:   do,
	}}
}

// unitOf returns the systemd service that a process belongs to.
func (h *Host) unitOf(pid int) string {
	for part := range strings.SplitSeq(h.read(fmt.Sprintf("/proc/%d/cgroup", pid)), "/") {
		if strings.HasSuffix(part, ".service") {
			return part
		}
	}
	return ""
}

// appArmor reports an AppArmor profile that denies mysqld access to its data.
func (h *Host) appArmor() []finding {
	p := apparmor.Enforced(h.Root)
	if p == nil {
		return nil
	}
	run := h.Mysqld
	run.DataDir = h.Config.MySQL.DataDir
	rules := run.DeniedRules(p, true)
	if rules == "" {
		return nil
	}
	return []finding{{code: coded.CodeAppArmor,
		text: "AppArmor denies mysqld access to " + filepath.Clean(run.DataDir) + ", or to the files beside it that rebuilds and backups need",
		do:   p.Advice(rules) + " (or: ha doctor --fix)",
		fix: func(ctx context.Context) (string, error) {
			if err := p.Extend(ctx, rules); err != nil {
				return "", err
			}
			return "`" + rules + "` was added to " + p.Local(), nil
		}}}
}

// overrides reports the mysqld options from the operator's configuration that ha replaces with its own values.
func (h *Host) overrides(ctx context.Context) (out []finding) {
	c := &h.Config.MySQL
	pairs, err := mysqlctl.New(h.Mysqld, nil).Options.Overridden(ctx)
	if err != nil {
		return []finding{{code: coded.CodeOption, text: "the options of mysqld cannot be read: " + err.Error(), do: "correct " + c.DefaultsFile}}
	}
	for _, p := range pairs {
		if !strings.HasPrefix(p[0], "server_id=") || c.ServerID != 0 {
			out = append(out, finding{
				code:     coded.CodeOption,
				advisory: true,
				text:     "the configuration has " + p[0] + ", but ha starts mysqld with " + p[1],
				do:       "no action is needed if you accept ha's value: docs/reference/configuration.md explains why ha sets it",
			})
		}
	}
	return out
}

// clock reports a clock that is not synchronised.
func (h *Host) clock() []finding {
	if !platform.ClockUnsynchronised() {
		return nil
	}
	return []finding{{
		code: coded.CodeClock,
		text: "this host's clock is not synchronised",
		do:   "start chrony or systemd-timesyncd on the host, not in a container: event times and point-in-time restores depend on the clock",
	}}
}
