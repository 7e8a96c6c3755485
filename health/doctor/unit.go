// This file checks the agent's systemd units.

package doctor

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/internal/coded"
)

// requiredSettings lists the systemd settings that the agent's unit must set because the defaults are harmful.
// The first of each setting's accepted values is the recommended one.
var requiredSettings = []struct {
	key    string
	values []string
	why    string
}{
	{"KillMode", []string{"process", "none"}, "restarting or upgrading the agent also stops mysqld"},
	{"OOMPolicy", []string{"continue"}, "when the kernel kills mysqld for lack of memory, systemd also stops the agent"},
	{"Restart", []string{"always", "on-failure"}, "an agent that exits stays down, and its mysqld stops serving when the lease expires"},
}

// unitFile checks the settings of the agent's systemd unit, if any, and that ha-step-down.service is enabled.
func (h *Host) unitFile() (out []finding) {
	file, set := h.unit("ha.service")
	if file == "" || !strings.Contains(set["ExecStart"], " agent") {
		return nil
	}
	for _, n := range requiredSettings {
		if !slices.Contains(n.values, set[n.key]) {
			out = append(out, finding{code: coded.CodeUnit, text: file + " lacks " + n.key + "=" + n.values[0] + ": " + n.why,
				do: "install deploy/systemd/ha.service, or add that line under [Service], then: systemctl daemon-reload"})
		}
	}
	if set["RuntimeDirectory"] != "" && !slices.Contains([]string{"yes", "restart"}, set["RuntimeDirectoryPreserve"]) {
		out = append(out, finding{
			code: coded.CodeUnit,
			text: file + " lacks RuntimeDirectoryPreserve=yes: whenever the agent restarts, it loses its lease, and its server stops being the primary",
			do:   "add that line under [Service], then: systemctl daemon-reload",
		})
	}
	if !strings.Contains(set["ExecStopPost"], "--hand-over") && !h.Config.Witness {
		out = append(out, finding{
			code: coded.CodeUnit,
			text: file + " lacks the ExecStopPost line with --hand-over: if all agents crash and stay down, commits hang",
			do:   "copy that line from deploy/systemd/ha.service, then: systemctl daemon-reload",
		})
	}
	if len(h.enabledUnits("ha.service")) > 0 && len(h.enabledUnits("ha-step-down.service")) == 0 {
		out = append(out, finding{
			code: coded.CodeNoStepDown,
			text: "ha-step-down.service is not enabled: when this host is shut down as the primary, systemd stops mysqld before another node has taken over",
		})
	}
	return out
}

// unit reads the [Service] section of a unit and its drop-in files. The last value of a key wins.
func (h *Host) unit(name string) (file string, set map[string]string) {
	set = make(map[string]string)
	for _, dir := range []string{"/etc/systemd/system",
		"/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"} {
		if _, err := os.Stat(h.path(filepath.Join(dir, name))); err == nil && file == "" {
			file = filepath.Join(dir, name)
		}
	}
	if file == "" {
		return "", set
	}
	over, _ := filepath.Glob(h.path("/etc/systemd/system/" + name + ".d/*.conf"))
	for _, path := range append([]string{h.path(file)}, over...) {
		text, _ := os.ReadFile(path)
		section := ""
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			if strings.HasPrefix(line, "[") {
				section = line
			}
			if key, value, ok := strings.Cut(line, "="); ok && section == "[Service]" && !strings.HasPrefix(line, "#") {
				set[strings.TrimSpace(key)] = strings.TrimSpace(value)
			}
		}
	}
	return file, set
}
