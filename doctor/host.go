package doctor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"ha/coded"
	"ha/mysqlctl"
)

func (h *Host) read(name string) string {
	text, _ := os.ReadFile(h.path(name))
	return strings.TrimSpace(string(text))
}

// wanted are the units that start at boot, by name.
func (h *Host) wanted(pattern string) []string {
	found, _ := filepath.Glob(h.path("/etc/systemd/system/*.wants/" + pattern))
	return found
}

// units finds services that start mysqld by themselves.
func (h *Host) units() (out []finding) {
	for _, name := range h.wanted("*.service") {
		unit := strings.TrimSuffix(filepath.Base(name), ".service")
		if !slices.Contains([]string{"mysql", "mysqld", "mariadb"}, unit) { // an instance (mysqld@x) has data of its own
			continue
		}
		f := finding{code: coded.CodeMySQLUnit, text: unit + ".service starts a mysqld of its own at each boot", do: "systemctl disable --now " + unit}
		if _, ours := h.mysqld(); !ours {
			f.do = "ha takeover, which disables it"
		}
		if _, ours := h.mysqld(); ours && h.Agent && len(h.wanted("ha.service")) > 0 { // else nobody would start mysqld
			f.fix = func(context.Context) (string, error) { return disable(name) }
		}
		out = append(out, f)
	}
	return out
}

// disable does what systemctl disable does: it takes away the link. A mysqld that runs
// goes on.
func disable(link string) (string, error) {
	if info, err := os.Lstat(link); err != nil || info.Mode()&os.ModeSymlink == 0 {
		return "", fmt.Errorf("%s is no link to a unit", link)
	}
	if err := os.Remove(link); err != nil {
		return "", err
	}
	return "it does not start at boot any more: " + link + " was removed", nil
}

// managers are programs that decide about MySQL's primary, or about addresses.
func (h *Host) managers() (out []finding) {
	known := []string{"orchestrator", "xenon", "masterha_manager", "mysync", "mmm_agentd", "replication-man", "keepalived", "pacemakerd"}
	found, _ := filepath.Glob(h.path("/proc/[0-9]*/comm"))
	for _, name := range found {
		text, _ := os.ReadFile(name)
		if comm := strings.TrimSpace(string(text)); slices.Contains(known, comm) {
			pid := filepath.Base(filepath.Dir(name))
			out = append(out, finding{code: coded.CodeOtherManager, text: comm + " runs here (process " + pid + ")",
				do: "if it manages this MySQL or its address, stop and disable it first: two managers undo each other's work"})
		}
	}
	return out
}

// mysqld is the process that is on the data, and whether an agent has started it.
func (h *Host) mysqld() (pid int, ours bool) {
	if h.Locked == nil {
		return 0, false
	}
	pid, locked := h.Locked(filepath.Join(h.Config.MySQL.DataDir, "ibdata1"))
	if !locked {
		return 0, false
	}
	return pid, mysqlctl.StartedFor(h.read(fmt.Sprintf("/proc/%d/cmdline", pid)), h.Mysqld.Socket)
}

// running names a mysqld that is on the data already, and who has started it.
func (h *Host) running() []finding {
	pid, ours := h.mysqld()
	if pid == 0 || ours {
		return nil
	}
	who, do := fmt.Sprintf("process %d", pid), "ha takeover hands it over to the agent (docs/TAKEOVER.md)"
	if unit := h.unitOf(pid); unit != "" {
		who += ", started by " + unit
	}
	return []finding{{code: coded.CodeMysqldRunning, text: "a mysqld runs on " + h.Config.MySQL.DataDir + " (" + who + "), which no agent has started", do: do}}
}

// unitOf gives the service that a process belongs to.
func (h *Host) unitOf(pid int) string {
	for part := range strings.SplitSeq(h.read(fmt.Sprintf("/proc/%d/cgroup", pid)), "/") {
		if strings.HasSuffix(part, ".service") {
			return part
		}
	}
	return ""
}

// appArmor finds a profile that keeps mysqld out of its data.
func (h *Host) appArmor() []finding {
	const profile, local = "/etc/apparmor.d/usr.sbin.mysqld", "/etc/apparmor.d/local/usr.sbin.mysqld"
	if !strings.Contains(h.read("/sys/kernel/security/apparmor/profiles"), "mysqld (enforce)") {
		return nil
	}
	rules := h.read(profile) + h.read(local)
	dir := filepath.Clean(h.Config.MySQL.DataDir)
	if strings.Contains(rules, dir+"**") { // copies, logs and sockets stand beside the data
		return nil
	}
	more := dir + "** rwk,"
	if socket := h.Mysqld.Socket; socket != "" && !strings.HasPrefix(socket, dir) {
		more += " " + real(filepath.Dir(socket)) + "/** rwk,"
	}
	return []finding{{code: coded.CodeAppArmor, text: "AppArmor keeps mysqld out of " + dir + ", or out of the copies beside it",
		do: "add `" + more + "` to " + local + ", then: apparmor_parser -r " + profile + " (or: ha doctor --fix)",
		fix: func(ctx context.Context) (string, error) {
			if err := appendLine(h.path(local), more+" # copies and sockets of ha"); err != nil {
				return "", err
			}
			if out, err := exec.CommandContext(ctx, "apparmor_parser", "-r", h.path(profile)).CombinedOutput(); err != nil {
				return "", fmt.Errorf("%s has `%s` now, but apparmor_parser -r %s: %w: %s", local, more, profile, err, bytes.TrimSpace(out))
			}
			return "`" + more + "` was added to " + local, nil
		}}}
}

// real follows the links in a path, as AppArmor does, where the end of it may be missing:
// /var/run leads to /run, and a service's directory is there while that runs.
func real(path string) string {
	if to, err := filepath.EvalSymlinks(path); err == nil || path == filepath.Dir(path) {
		return to
	}
	return filepath.Join(real(filepath.Dir(path)), filepath.Base(path))
}

func appendLine(path, line string) error {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644) //nolint:gosec // as its package makes it
	if err != nil {
		return err
	}
	_, err = f.WriteString("\n" + line + "\n")
	return errors.Join(err, f.Close())
}

// overrides are options of the user's that ha sets otherwise.
func (h *Host) overrides(ctx context.Context) (out []finding) {
	c := &h.Config.MySQL
	pairs, err := mysqlctl.New(h.Mysqld, nil).Overridden(ctx)
	if err != nil {
		return []finding{{code: coded.CodeOption, text: "the options of mysqld cannot be read: " + err.Error(), do: "correct " + c.DefaultsFile}}
	}
	for _, p := range pairs {
		if !strings.HasPrefix(p[0], "server_id=") || c.ServerID != 0 {
			out = append(out, finding{code: coded.CodeOption, text: "configured is " + p[0] + ", and ha starts mysqld with " + p[1], do: "nothing, if that is fine: docs/DEFAULTS.md says why"})
		}
	}
	return out
}

// clock says that nobody sets this host's clock.
func (h *Host) clock() []finding {
	const unsynchronised = 0x40 // STA_UNSYNC
	var t unix.Timex
	if _, err := unix.Adjtimex(&t); err != nil || t.Status&unsynchronised == 0 {
		return nil
	}
	return []finding{{code: coded.CodeClock, text: "this host's clock is not synchronised", do: "start chrony or systemd-timesyncd: the times of events, and of restores to a moment, rest on it"}}
}
