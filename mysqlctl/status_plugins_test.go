package mysqlctl_test

import (
	"slices"
	"testing"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

func reportsProblem(st mysqlctl.Status, code string) bool {
	return slices.ContainsFunc(st.Problems, func(p mysqlctl.Problem) bool { return p.Code == code })
}

func TestStatusFollowsSemiSyncPlugins(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "semi-sync is built into the server")
	n := mysqltest.Start(t, 1)[0]
	n.Exec("SET GLOBAL super_read_only = OFF")
	for _, side := range []string{"source", "replica"} {
		n.Exec("UNINSTALL PLUGIN rpl_semi_sync_" + side)
		if st := n.MustStatus(); !reportsProblem(st, "HA-NO-SEMISYNC") || st.Source.Plugin != (side != "source") {
			t.Errorf("without the %s plugin: %+v, %v", side, st.Source, st.Problems)
		}
		n.Exec("INSTALL PLUGIN rpl_semi_sync_" + side + " SONAME 'semisync_" + side + ".so'")
		if st := n.MustStatus(); reportsProblem(st, "HA-NO-SEMISYNC") || !st.Source.Plugin {
			t.Errorf("with the %s plugin back: %+v, %v", side, st.Source, st.Problems)
		}
	}
	must(t, n.Primary.ConfigureSource(mysqltest.Ctx(t, enough), 1))
	if st := n.MustStatus(); !st.Source.Enforced() {
		t.Errorf("source %+v", st.Source)
	}
}
