package config

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl/option"
)

func TestSharedRefusals(t *testing.T) {
	refused := strings.Fields(`notify.command=x notify.webhook_file=x hooks.on_promote=x http.token_file=x mysql.user=x http.lisen=:1 notify.name
		http.listen=10.0.0.1 http.listen=:0 http.agent_check=0.0.0.0 notify.webhook=x notify.after=5 notify.timeout=1h notify.severity=x
		mysql.options.=1 mysql.options.a;b=1 mysql.options.unheard_of=/etc/x`)
	for name := range strings.FieldsSeq(`init_file init_connect plugin_load_add early_plugin_load user general_log_file secure_file_priv tmpdir basedir ssl_key
		wsrep_notify_cmd read_only sync_binlog log_bin rpl_semi_sync_master_enabled skip_grant_tables skip_networking binlog_ignore_db lower_case_table_names
		binlog_transaction_compression`) {
		for _, prefix := range []string{"", "--", "loose_", "loose-skip-", "enable-", "autoset-", "maximum-"} {
			refused = append(refused, OptionPrefix+prefix+name+"=x", OptionPrefix+strings.ToUpper(strings.ReplaceAll(prefix+name, "_", "-"))+"=x")
		}
	}
	for _, arg := range refused {
		if _, err := ParseShared([]string{arg}); err == nil {
			t.Errorf("%s was accepted", arg)
		}
	}
	if _, err := new(Config).SharedOptions(map[string]string{OptionPrefix + "Init-File": "x"}); err == nil {
		t.Error("a stored init_file was accepted")
	}
}

func TestSharedFromFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f.toml")
	want := option.Parse([]string{"--sql-mode=", "--innodb-file-per-table=OFF", "--max-user-connections=5", "--default-time-zone=Etc/UTC", "--tmp-table-size=33554432"})
	for _, text := range []string{
		"[mysql]\noptions = ['--sql-mode=', '--skip-innodb-file-per-table', '--max_user_connections=5', '--default-time-zone=Etc/UTC', '--tmp-table-size=33554432']",
		"[mysql.options]\nsql_mode = ''\ninnodb-file-per-table = 'OFF'\nmax_user_connections = 5\ndefault_time_zone = 'Etc/UTC'\ntmp_table_size = 33554432.0",
	} {
		writeErr := os.WriteFile(path, []byte(text), 0o600)
		args, readErr := ReadSettings(path)
		values, parseErr := ParseShared(args)
		got, err := new(Config).SharedOptions(values)
		if err = errors.Join(writeErr, readErr, parseErr, err); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
}

func TestHostOverridesShared(t *testing.T) {
	c := Config{Listen: "10.0.0.1", Notify: Notify{WebhookFile: "/f", After: 10 * time.Second}}
	c.SetDefaults()
	got, err := c.WithShared(map[string]string{"http.listen": ":80", WebhookKey: "https://example.com", "notify.after": "1m", "notify.severity": "info"})
	if n := got.Notify; err != nil || got.HTTP.Listen != "10.0.0.1:80" || n.Webhook != "" || n.After != 10*time.Second || n.Severity != "info" || n.Timeout == 0 {
		t.Errorf("got %+v, %+v, %v", got.HTTP, n, err)
	}
	if _, err := c.WithShared(map[string]string{"http.listen": ":3306"}); err == nil {
		t.Error("mysqld's port was accepted")
	}
}

func TestSharedUnsafeValues(t *testing.T) {
	for arg, safe := range map[string]bool{
		"innodb_flush_method=nosync": false, "innodb-flush-method=little": false, "innodb_flush_method=3": false,
		"innodb_flush_method=o_direct": true, "innodb_flush_method=": true,
		"slave_type_conversions=ALL_NON_LOSSY,ALL_LOSSY": false, "replica_type_conversions=1": false,
		"slave_type_conversions=ALL_NON_LOSSY": true, `replica_type_conversions=""`: true,
		"slave_run_triggers_for_rbr=YES": false, "slave_run_triggers_for_rbr=no": true,
	} {
		if _, err := ParseShared([]string{OptionPrefix + arg}); (err == nil) != safe {
			t.Errorf("%s: %v", arg, err)
		}
	}
}
