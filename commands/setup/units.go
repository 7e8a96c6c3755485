package setup

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/internal/systemctl"
)

// unitTimeout allows for a slow shutdown of mysqld.
const unitTimeout = 15 * time.Minute

func runSystemctl(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()
	out, err := systemctl.Output(ctx, args...)
	if err != nil {
		return out, coded.Failed("%w", err).WithHint("Correct that, and run the command again.")
	}
	return out, nil
}

// unit is a systemd unit with the answers of is-enabled and is-active.
type unit struct{ name, enabled, active string }

func (h *Host) unit(ctx context.Context, name string) unit {
	u := unit{name: name}
	u.enabled, _ = h.systemctl(ctx, "is-enabled", name) // both fail if the answer is no
	u.active, _ = h.systemctl(ctx, "is-active", name)
	return u
}

func (u unit) running() bool { return u.active == "active" || u.active == "activating" }
func (u unit) inUse() bool   { return u.enabled == "enabled" || u.enabled != "alias" && u.running() }

// serverUnits returns the server's own units that are in use. Sockets come first, because they would start it again.
func (h *Host) serverUnits(ctx context.Context) (units []unit) {
	for _, name := range []string{"mariadb.socket", "mariadb-extra.socket", "mariadb.service", "mysqld.service", "mysql.service"} {
		if u := h.unit(ctx, name); u.inUse() {
			units = append(units, u)
		}
	}
	return units
}

// requireUnits fails unless systemd runs and knows the units.
func (h *Host) requireUnits(ctx context.Context, names ...string) error {
	for _, name := range names {
		switch u := h.unit(ctx, name); {
		case u.active == "":
			return coded.Usage("systemd does not run on this host").
				WithHint("Run `ha agent` or `ha router` yourself: see docs/start/install.md, or docs/guides/containers.md.")
		case u.enabled == "masked":
			return coded.Usage("%s is masked", name).WithHint("Run: systemctl unmask %s", name)
		case u.enabled == "" || u.enabled == "not-found":
			return coded.Usage("%s is not installed", name).WithHint("Install the package of ha, or run: cp deploy/systemd/*.service /etc/systemd/system/")
		}
	}
	return nil
}

// switchUnits enables or disables units so that a power loss does not undo it.
func (h *Host) switchUnits(ctx context.Context, args ...string) error {
	if _, err := h.systemctl(ctx, args...); err != nil {
		return err
	}
	for _, dir := range []string{"multi-user.target.wants", "sockets.target.wants", ""} {
		if dir = h.path("/etc/systemd/system/" + dir); fsutil.Exists(dir) {
			if err := fsutil.SyncDir(dir); err != nil {
				return err
			}
		}
	}
	return nil
}

func (h *Host) planDisable(p *Plan, units []unit) {
	for _, u := range units {
		p.add("stop and disable "+u.name+", because the agent starts the server", func(ctx context.Context) error {
			if !h.unit(ctx, u.name).inUse() { // an alias of the previous unit
				return nil
			}
			h.progress("stopping " + u.name)
			return h.switchUnits(ctx, "disable", "--now", u.name)
		})
	}
}

// reconfiguring returns a step's function that writes a file which a unit reads at its start. The unit is stopped
// first, so that a repeated setup sees that it must start it.
func (h *Host) reconfiguring(unit, file, text string) func(context.Context) error {
	return func(ctx context.Context) error {
		if _, err := h.systemctl(ctx, "stop", unit); err != nil {
			return err
		}
		return writing(h.path(file), text)(ctx)
	}
}

// started reports whether all units run and are enabled.
func (h *Host) started(ctx context.Context, names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		u := h.unit(ctx, name)
		return u.enabled != "enabled" || !u.running()
	})
}

// unitFailure returns an error with the end of a unit's log.
func unitFailure(ctx context.Context, name, what string) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	log, _ := exec.CommandContext(ctx, "journalctl", "--quiet", "--output=cat", "--lines=8", "--unit="+name).Output() // the hint covers a missing log
	return coded.Failed("%s %s:\n%s", name, what, strings.TrimSpace(string(log))).
		WithHint("Correct the cause, and run the command again. The whole log: journalctl -u %s", name)
}
