package mysqlctl_test

import (
	"testing"

	"ha/mysqlctl/mysqltest"
)

// mysqld --print-defaults hides both name and value of an option that begins with "password".
func TestOptionsThatMysqldMasks(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "there are no components")
	n, _, rewrite := withCnf(t, "")
	ctx := mysqltest.Ctx(t, enough*6)
	must(t, n.Start(ctx))
	n.Exec("SET GLOBAL read_only = OFF", "INSTALL COMPONENT 'file://component_validate_password'")
	rewrite("password_history=5\nvalidate_password.policy=LOW")
	if err := n.Options.ValidateConfig(ctx); err != nil {
		t.Errorf("a valid configuration is refused: %v", err)
	}

	// The same file, as one that only the running server has read.
	file := n.Config.DefaultsFile
	c := n.Config
	c.DefaultsFile = ""
	other := mysqltest.Wrap(t, c)
	if _, err := other.Adopt(ctx); err != nil {
		t.Fatal(err)
	}
	in, err := other.Options.Inheritance(ctx, []string{c.Mysqld, "--defaults-file=" + file}, nil, nil)
	must(t, err)
	if len(in.Lost) != 1 || in.Lost[0].Name != "password" {
		t.Errorf("lost: %v; kept: %v", in.Lost, in.Options)
	}
}
