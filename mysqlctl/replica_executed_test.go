package mysqlctl_test

import (
	"testing"
	"time"

	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// Transactions added to a replica's executed set stay there after a restart, although they are not
// in its binary log. The replica logs none of its own.
func TestAddExecuted(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "it has no gtid_purged")
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, time.Minute)
	before := n.MustStatus().Executed
	other := gtid.MustParse("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5")
	for _, set := range []gtid.Set{other, other, gtid.MustParse("3e11fa47-71ca-11e1-9e33-c80aa9429562:3-9"), before} {
		must(t, n.Replica.AddExecuted(ctx, set))
	}
	want := before.Union(gtid.MustParse("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9"))
	st := n.MustStatus()
	if !st.Executed.Equal(want) || !st.SuperReadOnly {
		t.Errorf("executed %s, want %s; super_read_only %v", st.Executed, want, st.SuperReadOnly)
	}
	must(t, n.Stop(ctx))
	must(t, n.Start(ctx))
	if got := n.MustStatus().Executed; !got.Equal(want) {
		t.Errorf("after a restart: executed %s, want %s", got, want)
	}
}
