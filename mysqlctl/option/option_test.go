package option

import "testing"

func TestSpellings(t *testing.T) {
	for _, c := range []struct {
		option      Option
		name, value string
		loose       bool
	}{
		{"--gtid-mode=OFF", "gtid_mode", "OFF", false},
		{"GTID_mode=off", "gtid_mode", "off", false},
		{"--loose_gtid-mode=OFF", "gtid_mode", "OFF", true},
		{"--log-bin", "log_bin", "ON", false},
		{"--sql-mode=", "sql_mode", "", false},
		{"--init-connect=SET @a-b=1", "init_connect", "SET @a-b=1", false},
		{"--skip-log-bin", "log_bin", "OFF", false},
		{"--loose-disable_log_bin=1", "log_bin", "OFF", true},
		{"--skip-loose-read-only=0", "read_only", "ON", true},
		{"--enable-read-only", "read_only", "ON", false},
		{"--enable-read-only=0", "read_only", "OFF", false},
		{"--skip-name-resolve", "skip_name_resolve", "ON", false},
		{"--disable-skip-slave-start", "skip_slave_start", "OFF", false},
		{"--disabled-storage-engines=MyISAM", "disabled_storage_engines", "MyISAM", false},
		{"--autoset-back-log", "back_log", "AUTO", false},
		{"--maximum-sort-buffer-size=1M", "maximum_sort_buffer_size", "1M", false},
		{"--loose-=1", "", "1", true},
	} {
		o := c.option
		if o.Name() != c.name || o.Value() != c.value || o.IsLoose() != c.loose {
			t.Errorf("got %q, %q, %v, want %+v", o.Name(), o.Value(), o.IsLoose(), c)
		}
		if l := o.Loose(); l.Name() != c.name || l.Value() != c.value || !l.IsLoose() {
			t.Errorf("%s became %s", o, l)
		}
	}
}

func TestLine(t *testing.T) {
	for o, want := range map[Option]string{"--log-bin": "log-bin", New("sql_mode", ""): `sql-mode=""`, "--a=#\"\\\n": `a="#\"\\\n"`} {
		if got := o.Line(); got != want {
			t.Errorf("%q: got %s, want %s", o, got, want)
		}
	}
}

func TestLastOptionWins(t *testing.T) {
	s := Parse([]string{"--log-error=a", "--skip_log_error=1"})
	if len(s) != 1 || s.Text("log_error") != "" || s.Value("log_error") != "OFF" || s.Has("port") || s.Value("port") != "" {
		t.Errorf("got %v", s)
	}
}

func TestIsSecret(t *testing.T) {
	for option, want := range map[Option]bool{
		"--report-password=s3":                                true,
		"--loose-authentication-ldap-simple-bind-root-pwd=s3": true,
		"--keyring_encrypted_file_password=a=b":               true,
		"--keyring-hashicorp-secret-id=s3":                    true,
		"--loose-vault.token=s3":                              true,
		"--mysql-native-password=ON":                          false,
		"--skip-disconnect-on-expired-password":               false,
		"--password-history=5":                                false,
		"--innodb-ft-min-token-size=2":                        false,
		"--init-connect=SET @password=1":                      false,
	} {
		if got := option.IsSecret(); got != want {
			t.Errorf("%s: %v", option, got)
		}
	}
}
