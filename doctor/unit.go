package doctor

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/coded"
)

// needs are what a unit that starts an agent has to say, as systemd's defaults hurt. The
// first value is the best one.
var needs = []struct {
	key    string
	values []string
	why    string
}{
	{"KillMode", []string{"process", "none"}, "to restart or upgrade the agent ends mysqld as well"},
	{"OOMPolicy", []string{"continue"}, "when the kernel kills a mysqld that took all memory, systemd ends its agent too"},
	{"Restart", []string{"always", "on-failure"}, "an agent that ended stays down, and its mysqld stops serving when the lease ends"},
}

// unitFile looks at the unit that starts the agent, if there is one, and at the one that
// hands the primary's role over at a shutdown.
func (h *Host) unitFile() (out []finding) {
	file, set := h.unit("ha.service")
	if file == "" || !strings.Contains(set["ExecStart"], " agent") {
		return nil
	}
	for _, n := range needs {
		if !slices.Contains(n.values, set[n.key]) {
			out = append(out, finding{code: coded.CodeUnit, text: file + " lacks " + n.key + "=" + n.values[0] + ": " + n.why,
				do: "take deploy/systemd/ha.service, or add that line under [Service], then: systemctl daemon-reload"})
		}
	}
	if set["RuntimeDirectory"] != "" && !slices.Contains([]string{"yes", "restart"}, set["RuntimeDirectoryPreserve"]) {
		out = append(out, finding{code: coded.CodeUnit, text: file + " lacks RuntimeDirectoryPreserve=yes: with each restart of the agent its lease is gone, and the primary's role with it",
			do: "add that line under [Service], then: systemctl daemon-reload"})
	}
	if len(h.wanted("ha.service")) > 0 && len(h.wanted("ha-step-down.service")) == 0 {
		out = append(out, finding{code: coded.CodeNoStepDown, text: "ha-step-down.service is not enabled: when this host is shut down as the primary, systemd ends mysqld before another one has taken over"})
	}
	return out
}

// unit reads what a unit's file says under [Service], with what is laid over it; of a key
// that is there more than once, the last.
func (h *Host) unit(name string) (file string, set map[string]string) {
	set = make(map[string]string)
	for _, dir := range []string{"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"} {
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
