package mysqlctl_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// Initialising and validating both have to rewrite my.cnf if it has options of plugins or components.
func TestOptionFileStaysOffTheCommandLine(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "there are no components")
	dir := t.TempDir()
	c := mysqltest.Config(t, dir)
	calls, wrapper := filepath.Join(dir, "calls"), filepath.Join(dir, "mysqld")
	must(t, os.WriteFile(wrapper, fmt.Appendf(nil, "#!/bin/sh\necho \"$*\" >>%q\nexec %q \"$@\"\n", calls, c.Mysqld), 0o700))
	c.Mysqld, c.DefaultsFile = wrapper, filepath.Join(dir, "my.cnf")
	cnf := `[mysqld]
report_password=hunter2
clone_max_concurrency=2
lower_case_table_names=1
init_connect="SET @a = \"#\\\\\""
`
	must(t, os.WriteFile(c.DefaultsFile, []byte(cnf), 0o600))
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	s := mysqlctl.New(c, nil)
	t.Cleanup(func() { _ = s.Connections.Close(); mysqltest.KillServer(c) })
	must(t, s.Initialize(ctx))
	n := mysqltest.Wrap(t, c)
	must(t, n.Start(ctx)) // only with the lower_case_table_names that it was initialised with
	n.Exec("SET GLOBAL read_only = OFF", "INSTALL COMPONENT 'file://component_validate_password'")
	must(t, os.WriteFile(c.DefaultsFile, []byte(cnf+"validate_password.policy=LOW\n"), 0o600))
	must(t, n.Options.ValidateConfig(ctx))

	text, err := os.ReadFile(calls)
	must(t, err)
	if !strings.Contains(string(text), "--validate-config") {
		t.Fatalf("no call was recorded: %s", text)
	}
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, "hunter2") {
			t.Errorf("mysqld %s", line)
		}
	}
}
