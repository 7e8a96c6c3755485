package mysqlctl

import (
	"slices"
	"testing"

	"ha/mysqlctl/flavor/detect"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
)

func TestOverridden(t *testing.T) {
	theirs := option.Parse([]string{"--log-bin=/logs/mysql-bin", "--sync_binlog=0", "--log_replica_updates", "--gtid-mode=on", "--port=3306", "--init-file=/x", "--max_connections=7"})
	got := overridden(theirs, []string{"--sync-binlog=5", "--log-bin=binlog", "--log-replica-updates=ON", "--sync-binlog=1", "--gtid-mode=ON", "--port=3306", "--init-file=/y"})
	if want := [][2]string{{"log_bin=/logs/mysql-bin", "log_bin=binlog"}, {"sync_binlog=0", "sync_binlog=1"}}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// Each option that ha overrides has a reason to report.
func TestEachOptionHasItsReason(t *testing.T) {
	for _, version := range []string{"5.7.44", "8.0.36", "8.4.3", "9.7.4"} {
		fl, err := detect.ForVersion(version)
		if err != nil {
			t.Fatal(err)
		}
		args := New(Config{DataDir: "/none", DefaultsFile: "/my.cnf", Host: "h", Port: 1, User: "u", Options: []string{"--theirs"}}, nil).Options.startArgs(fl, "/init", ownSettings{})
		for name := range option.Parse(args[slices.Index(args, "--theirs")+1:]) {
			if variable.OverrideReason(name) == "" && name != "init_file" && name != "plugin_load_add" {
				t.Errorf("%s: no reason for %s", version, name)
			}
		}
	}
}
