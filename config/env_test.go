package config

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/BurntSushi/toml"
)

func tempFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "value")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Each key's variable, and its _FILE variant, must have exactly the effect of the key in a file. Two keys with one
// variable would fail this.
func TestEveryKeyHasAVariable(t *testing.T) {
	samples := [][2]string{{`"7s"`, "7s"}, {`"/x"`, "/x"}, {"7", "7"}, {"true", "true"}, {`["a", "b"]`, "a,b"}, {"{a = 1}", "a=1"}}
	keys := configKeys(reflect.TypeFor[Config](), "")
	for _, key := range keys {
		name, line := EnvName(key), key
		if table, rest, _ := strings.Cut(key, "."); table == "vip" || table == "address" {
			name, line = EnvName(table+".0."+rest), "[["+table+"]]\n"+rest
		}
		if !slices.ContainsFunc(samples, func(sample [2]string) bool {
			var want, direct, indirect Config
			if _, err := toml.Decode(line+" = "+sample[0], &want); err != nil || direct.applyEnvironment(map[string]string{name: sample[1]}) != nil {
				return false
			}
			if slices.Contains(keys, key+"_file") {
				indirect = direct
			} else if err := indirect.applyEnvironment(map[string]string{name + "_FILE": tempFile(t, sample[1]+"\n")}); err != nil {
				t.Error(err)
			}
			direct.Origin, indirect.Origin = nil, nil
			return reflect.DeepEqual(direct, want) && reflect.DeepEqual(indirect, want)
		}) {
			t.Errorf("%s does not set %s", name, key)
		}
	}
}

func TestEnvironmentOverridesFile(t *testing.T) {
	for _, c := range []struct{ file, name, value, want string }{
		{`join = ["x"]`, "JOIN", "[::1]:1, b\nc", `join = ["[::1]:1", "b", "c"]`},
		{`join = ["x"]`, "JOIN", "", `join = ["x"]`},
		{`join = ["x"]`, "JOIN", "[]", `join = []`},
		{`witness = true`, "WITNESS", "false", ``},
		{`secret = "x"`, "SECRET_FILE", "/s", `secret_file = "/s"`},
		{`secret_file = "/s"`, "SECRET", "x", `secret = "x"`},
		{`vip = [{address = "a", role = "reader"}, {address = "b"}]`, "VIP_0_ADDRESS", "c", `vip = [{address = "c"}]`},
		{``, "MYSQL_OPTIONS", "--a=x,y --b=c d,--e", `mysql.options = ["--a=x,y", "--b=c d", "--e"]`},
		{``, "MYSQL_REPLICA_VARIABLES", "a.b = 1\nc = 'x'", `mysql.replica_variables = {a.b = 1, c = "x"}`},
		{``, "HOOKS_ON_DEMOTE", `[ "$a" ] && b`, `hooks.on_demote = '[ "$a" ] && b'`},
		{`hooks.on_demote = "x"`, "HOOKS_ON_DEMOTE", `["a", "b"]`, `hooks.on_demote = ["a", "b"]`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(EnvPrefix+c.name, c.value)
			got, err := LoadWithEnvironment(tempFile(t, c.file))
			got.Origin = nil
			if want, _ := Load(tempFile(t, c.want)); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%v\n got %+v\nwant %+v", err, got, want)
			}
		})
	}
}

func TestEnvironmentErrors(t *testing.T) {
	for vars, want := range map[string]string{
		"SECRT=hunter2":                     "HA_CFG_SECRT: unknown variable (did you mean HA_CFG_SECRET?)",
		"VIP_1_ADDRESS=x":                   "did you mean HA_CFG_VIP_0_ADDRESS?",
		"FOUND=true":                        "HA_CFG_FOUND: unknown variable",
		"MYSQL_PORT=hunter2":                "HA_CFG_MYSQL_PORT: must be a whole number",
		"DELAY=30":                          "HA_CFG_DELAY: must be a duration",
		`NOTIFY_COMMAND=["hunter2`:          "HA_CFG_NOTIFY_COMMAND: must be a shell command",
		"MYSQL_PRIMARY_VARIABLES=a=hunter2": "HA_CFG_MYSQL_PRIMARY_VARIABLES: must be",
		"SECRET_FILE=hunter2":               "HA_CFG_SECRET_FILE: names no file",
		"SECRET=hunter2 SECRET_FILE=/s":     "HA_CFG_SECRET: and HA_CFG_SECRET_FILE are both set",
		"ZONE=a ZONE_FILE=/s":               "HA_CFG_ZONE: and HA_CFG_ZONE_FILE are both set",
		"ZONE_FILE=/dev/null":               "HA_CFG_ZONE_FILE: /dev/null is empty",
		"SECRET=hunter2":                    "secret (HA_CFG_SECRET): has 7 characters",
		"MYSQL_OPTIONS=x-password=hunter2":  "mysql.options (HA_CFG_MYSQL_OPTIONS)",
		"VIP_0_ADDRESS=x":                   "(HA_CFG_VIP_*)",
	} {
		t.Run(want, func(t *testing.T) {
			for entry := range strings.FieldsSeq(vars) {
				name, value, _ := strings.Cut(entry, "=")
				t.Setenv(EnvPrefix+name, value)
			}
			c, err := LoadWithEnvironment("")
			if err == nil {
				c.SetDefaults()
				err = c.Validate()
			}
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestChildrenInheritNoCredentials(t *testing.T) {
	for _, name := range []string{"SECRET", "NOTIFY_WEBHOOK", "MYSQL_OPTIONS", "ADDRESS_0_COMMAND"} {
		t.Setenv(EnvPrefix+name, "hunter2")
	}
	t.Cleanup(IgnoreEnvironment)
	HideCredentials()
	if out, err := exec.CommandContext(t.Context(), "env").Output(); err != nil || strings.Contains(string(out), "hunter2") {
		t.Errorf("a child process inherits a credential, or did not run: %v", err)
	}
	if c, err := LoadWithEnvironment(""); c.Secret != "hunter2" {
		t.Errorf("the hidden secret does not apply: %v", err)
	}
}

func TestMountedSecretMayBeReadableByAll(t *testing.T) {
	info, err := os.Stat("/") // any file that all users may read
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{"/run/secrets/ha": false, "/run/secrets/../ha": true, "/etc/ha/secret": true} {
		if got := exposed(path, info); got != want {
			t.Errorf("exposed(%s) = %v", path, got)
		}
	}
}

func TestOwnHostInJoin(t *testing.T) {
	for join, want := range map[string]string{"db1 db2": "db2", "db1.x db2.x:9": "db2.x", "db2.x db2.y": "host", "db2 host": "host", "all": "host"} {
		c := Config{Name: "db2", Join: strings.Fields(join)}
		if got := c.ownHost("host"); got != want {
			t.Errorf("join %s: got %s, want %s", join, got, want)
		}
	}
}
