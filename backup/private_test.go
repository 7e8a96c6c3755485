package backup

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// The server was taken over with event_scheduler=OFF in its configuration, and ON by SET GLOBAL.
func TestInheritedSettingsDoNotOverrideThrowawayOptions(t *testing.T) {
	dir := t.TempDir()
	c, off := mysqltest.Config(t, dir), "OFF"
	c.Options = append(c.Options, "--event-scheduler=OFF")
	c.Inherited = []mysqlctl.Inherited{{Option: "--loose-event_scheduler=ON", Configured: &off, Dynamic: true}, {Option: "--wait-timeout=33"}}
	started, err := TemporaryServer(c, filepath.Join(dir, "copy"), filepath.Join(dir, "log"), ".trial", nil).Started(t.Context())
	must(t, err)
	if slices.ContainsFunc(started.Args, func(arg string) bool { return strings.HasSuffix(arg, "scheduler=ON") }) || !slices.Contains(started.Args, "--wait-timeout=33") {
		t.Errorf("mysqld %s", started.Args)
	}
}
