package takeover

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"ha/api"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/option"
)

//ha:file none=test

func TestDivide(t *testing.T) {
	shared, unshared, hostOnly := divide(map[string]string{
		"sql_mode": "", "transaction_isolation": "READ-COMMITTED", "mysql_native_password": "ON", "ft_min_word_len": "2",
		"init_connect": "SET NAMES utf8", "server_audit_logging": "ON", "foreign_key_checks": "OFF",
		"innodb_buffer_pool_size": "8G", "lower_case_table_names": "1", "sync_binlog": "0",
	})
	want := map[string]string{
		"mysql.options.sql_mode": `""`, "mysql.options.transaction_isolation": "READ-COMMITTED",
		"mysql.options.mysql_native_password": "ON", "mysql.options.ft_min_word_len": "2",
	}
	if !maps.Equal(shared, want) {
		t.Errorf("shared: %v", shared)
	}
	if !slices.Equal(unshared, []string{"foreign_key_checks (with SET GLOBAL in an init_file)", "init_connect", "server_audit_logging"}) {
		t.Errorf("to be copied: %v", unshared)
	}
	if !slices.Equal(hostOnly, []string{"innodb_buffer_pool_size"}) {
		t.Errorf("the host's: %v", hostOnly)
	}
}

func TestNoticesNameTriggersOnlyForANewBinaryLog(t *testing.T) {
	for logBin, want := range map[string]bool{"0": true, "1": false} {
		got := strings.Join(notices(map[string]string{"log_bin": logBin, trustCreators: "0"}, BeginFound), "\n")
		if strings.Contains(got, "triggers") != want {
			t.Errorf("log_bin=%s: %s", logBin, got)
		}
	}
}

func TestIsRelated(t *testing.T) {
	cluster := &api.Status{Nodes: []api.NodeStatus{{}, {GTIDExecuted: "0-1-50,0-2-70"}}}
	for executed, want := range map[string]bool{"0-1-50": true, "0-9-3": false, "": false} {
		if got := isRelated(gtid.MustParse(executed), cluster); got != want {
			t.Errorf("%q: got %t", executed, got)
		}
	}
}

func TestReplicaSharesOnlyWhatItsSourceHas(t *testing.T) {
	options := map[string]string{"event_scheduler": "OFF", "default_time_zone": "+09:00", "innodb_buffer_pool_size": "1G"}
	replica := map[string]string{"event_scheduler": "OFF", "time_zone": "+09:00", "innodb_buffer_pool_size": "1"}
	source := map[string]string{"event_scheduler": "ON", "time_zone": "+09:00", "innodb_buffer_pool_size": "2"}
	if got := differingFromSource(options, replica, source); !slices.Equal(got, []string{"event_scheduler"}) {
		t.Errorf("got %v", got)
	}
}

func TestReturnToAClusterWithOtherOptionsIsRefused(t *testing.T) {
	c := &config.Config{DataDir: t.TempDir()}
	stored := host.ClusterOptions{Next: option.Parse([]string{"--sql-mode=", "--wait-timeout=100"})}
	if err := errors.Join(stored.Write(c), statefile.Peers.In(c.DataDir).WriteJSON([]string{"a"})); err != nil {
		t.Fatal(err)
	}
	plan, values := Takeover{cfg: c, Begin: BeginFound}, map[string]string{"sql_mode": "STRICT_ALL_TABLES", "wait_timeout": "100", "lock_wait_timeout": "5"}
	if err := plan.compareWithCluster(t.Context(), values, nil); coded.CodeOf(err) != coded.CodeSettingsLost {
		t.Errorf("got %v", err)
	}
	if err := plan.compareWithCluster(t.Context(), values, []string{"sql_mode"}); err != nil || len(plan.overridden) != 1 {
		t.Errorf("with --discard: %v, %v", plan.overridden, err)
	}
	if steps := strings.Join(plan.sharedSteps(), "\n"); !strings.Contains(steps, "mysql.options.lock_wait_timeout=5") {
		t.Errorf("the plan does not name an option that the cluster lacks: %s", steps)
	}
}
