// Package systemctl runs systemd's systemctl.
package systemctl

import (
	"context"
	"os/exec"
	"strings"

	"ha/internal/coded"
)

// Output runs systemctl and returns what it has printed, also with an error: questions such as is-active fail if the
// answer is no. The error includes systemctl's complaint.
func Output(ctx context.Context, args ...string) (string, error) {
	var complaint strings.Builder
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		err = coded.Failed("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(complaint.String()))
	}
	return strings.TrimSpace(string(out)), err
}

// Run is like [Output], but returns only the error.
func Run(ctx context.Context, args ...string) error {
	_, err := Output(ctx, args...)
	return err
}

// Property returns a property of a unit, or "" if systemd does not tell.
func Property(ctx context.Context, unit, name string) string {
	value, _ := Output(ctx, "show", "--value", "-p", name, unit)
	return value
}
