package mysqlctl_test

import (
	"testing"

	"ha/mysqlctl/mysqltest"
)

// The agent's own sessions override the variable, so its barriers succeed while clients fail.
func TestReadOnlyTransactionsAreReported(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	for _, value := range []string{"ON", "OFF"} {
		must(t, n.SetGlobal(mysqltest.Ctx(t, enough), mysqltest.ForVersion(n.Version(), "transaction_read_only = "+value)))
		if st := n.MustStatus(); reportsProblem(st, "HA-REFUSES-WRITES") != (value == "ON") {
			t.Errorf("transaction_read_only=%s: %v", value, st.Problems)
		}
	}
}
