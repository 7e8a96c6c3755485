package backups

import (
	"testing"

	"ha/mysqlctl/mysqltest"
)

// A restore warns of such a change only if the cluster's record has it.
//
//ha:run mysql=test mariadb=long
func TestRecordHasAChangedTableVariableAtOnce(t *testing.T) {
	const name = "innodb_default_row_format"
	n := mysqltest.Start(t, 1)[0]
	b := behaviour{admin: n.Server}
	first := b.current(t.Context())
	if first == nil {
		t.Fatal("the server is not described")
	}
	if b.current(t.Context()) != first {
		t.Error("the options were read again although nothing has changed")
	}
	n.Exec("SET GLOBAL " + name + " = compact")
	if got := b.current(t.Context()).TableVariables[name]; got != "compact" {
		t.Errorf("%s is recorded as %q", name, got)
	}
}
