package xenon

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/BurntSushi/toml"

	"ha/config"
	"ha/raftfsm"
)

func translate(t *testing.T, text string, o Options) Import {
	t.Helper()
	f, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	in, err := Translate(f, o)
	if err != nil {
		t.Fatal(err)
	}
	return in
}

func sample(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name + ".json")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// load reads a configuration as an agent would if all the files that it names existed.
func load(t *testing.T, text string) config.Config {
	t.Helper()
	dir := t.TempDir()
	for name, content := range map[string]string{"ha.toml": text, "secret": strings.Repeat("s", config.MinSecret), "mysqld": "", "my.cnf": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	c, err := config.Load(filepath.Join(dir, "ha.toml"))
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	named := c
	c.SecretFile, c.MySQL.Mysqld = filepath.Join(dir, "secret"), filepath.Join(dir, "mysqld")
	if c.MySQL.DefaultsFile != "" {
		c.MySQL.DefaultsFile = filepath.Join(dir, "my.cnf")
	}
	c.SetDefaults()
	if err := c.Validate(); err != nil {
		t.Errorf("%v\n%s", err, text)
	}
	return named
}

// Each sample must translate into a valid configuration and a valid policy.
func TestSamples(t *testing.T) {
	files, err := filepath.Glob("testdata/*.json")
	if err != nil || len(files) < 3 {
		t.Fatal("no samples", err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		t.Run(name, func(t *testing.T) {
			in := translate(t, sample(t, name), Options{Join: []string{"10.0.0.8"}})
			c := load(t, in.Config)
			if c.Listen == "" || c.MySQL.Port == 0 || !slices.Equal(c.Join, []string{"10.0.0.8"}) {
				t.Errorf("not carried over:\n%s", in.Config)
			}
			if _, err := raftfsm.DefaultPolicy().With(in.Policy...); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestVIP(t *testing.T) {
	in := translate(t, sample(t, "vip"), Options{})
	c := load(t, in.Config)
	if c.Listen != "10.0.0.1:8801" || c.MySQL.Mysqld != "/opt/mysql/bin/mysqld" || c.MySQL.DataDir != "/data/mysql3307" || c.MySQL.DefaultsFile != "/etc/my3307.cnf" ||
		c.MySQL.Port != 3307 || c.Log.Level != "warn" || !slices.Equal(c.VIPs, []config.VIP{{Address: "10.0.0.100", Interface: "eth0"}}) || len(c.Hooks.OnPromote)+len(c.Hooks.OnDemote) > 0 {
		t.Errorf("%+v", c)
	}
	if want := (config.Variables{"innodb_io_capacity": int64(2000), "max_connections": "default"}); !reflect.DeepEqual(c.MySQL.PrimaryVariables, want) {
		t.Errorf("primary: %v", c.MySQL.PrimaryVariables)
	}
	if want := (config.Variables{"innodb_io_capacity": int64(400), "max_connections": int64(50)}); !reflect.DeepEqual(c.MySQL.ReplicaVariables, want) {
		t.Errorf("replica: %v", c.MySQL.ReplicaVariables)
	}
	if want := []string{"dead_after=6s", "lease=9.5s", "hung_after=2s"}; !slices.Equal(in.Policy, want) {
		t.Errorf("policy %v", in.Policy)
	}
	if in.Login != "[client]\nuser = \"root\"\npassword = \"not to be seen\"\nhost = 127.0.0.1\nport = 3307\n" {
		t.Errorf("login %q", in.Login)
	}
	in.Login = ""
	printed := strings.ToLower(strings.Join([]string{in.Config, strings.Join(in.Todo, " "), text(in.Became), text(in.Left)}, " "))
	for _, password := range []string{"not to be seen", "nor this", "nor that"} {
		if strings.Contains(printed, password) {
			t.Errorf("%q is shown", password)
		}
	}
}

func text(notes []Note) (out string) {
	for _, n := range notes {
		out += n.Keys + ": " + n.Text + "\n"
	}
	return out
}

// Each key that Xenon writes is either translated or listed with a reason.
func TestEveryKeyIsHandled(t *testing.T) {
	all := sample(t, "idle")
	in := translate(t, all, Options{Join: []string{"10.0.0.1"}})
	f, err := Parse([]byte(all))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range f.entries {
		if e.value != "" && !regexp.MustCompile(`\b`+regexp.QuoteMeta(e.key)+`\b`).MatchString(text(in.Became)+text(in.Left)) {
			t.Errorf("%s is not mentioned", e.key)
		}
	}
	for _, n := range in.Left {
		if strings.Contains(n.Text, "does not know") {
			t.Errorf("%s: %s", n.Keys, n.Text)
		}
	}
	if c := load(t, in.Config); c.Role != config.RoleFollower {
		t.Errorf("role %q", c.Role)
	}
}

// The migration guide lists every Xenon key.
func TestPageHasAllKeys(t *testing.T) {
	page, err := os.ReadFile("../../docs/start/xenon.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range knownKeys() {
		section, name, _ := strings.Cut(key, ".")
		if !regexp.MustCompile("(?m)^\\|[^|]*`" + section + "`:[^|]*`" + regexp.QuoteMeta(name) + "`").Match(page) {
			t.Errorf("%s is not there", key)
		}
	}
}

// Encoding and formatting do not change the result.
func TestEncodingAndFormatting(t *testing.T) {
	plain := sample(t, "vip")
	want := translate(t, plain, Options{})
	wide := func(order binary.AppendByteOrder, mark []byte) string {
		for _, u := range utf16.Encode([]rune(plain)) {
			mark = order.AppendUint16(mark, u)
		}
		return string(mark)
	}
	for name, text := range map[string]string{
		"Windows line ends": strings.ReplaceAll(plain, "\n", "\r\n"),
		"byte-order mark":   "\uFEFF" + plain,
		"UTF-16":            wide(binary.LittleEndian, []byte{0xFF, 0xFE}),
		"UTF-16, big end":   wide(binary.BigEndian, []byte{0xFE, 0xFF}),
		"comments":          "// mine\n" + strings.Replace(plain, `"raft": {`, "/* Raft */ \"raft\": { // here", 1),
		"last commas":       strings.NewReplacer(" }", ", }", "\n\t}", ",\n\t}").Replace(plain),
		"numbers as texts":  regexp.MustCompile(`: (\d+)`).ReplaceAllString(plain, `: "$1"`),
		"numbers as 12.0":   regexp.MustCompile(`: (\d+)`).ReplaceAllString(plain, `: $1.0`),
		"capital letters":   strings.NewReplacer(`"mysql": {`, `"MySQL": {`, `"port"`, `"Port"`).Replace(plain),
		"spaces":            strings.NewReplacer("10.0.0.1:8801", " 10.0.0.1:8801 ", "/opt/mysql", "/opt/mysql ").Replace(plain),
	} {
		if text == plain {
			t.Errorf("%s: nothing is different", name)
		}
		if got := translate(t, text, Options{}); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got\n%s\n%v\nwant\n%s\n%v", name, got.Config, got, want.Config, want)
		}
	}
}

func TestInvalidInput(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"", "is empty"},
		{" \r\n", "is empty"},
		{"[mysqld]\nport = 1", "is not valid JSON: line 1, column 2"},
		{"[]", "is not a Xenon configuration"},
		{`{"peers": ["10.0.0.1:8801"]}`, "is not a Xenon configuration"},
		{"{\n\t\"mysql\": { \"passwd\": hidden }\n}", "line 2, column 23: invalid JSON value"},
		{"{\n\t\"mysql\": { \"passwd\": \"hid\\den\" }\n}", "line 2, column 23: invalid JSON value"},
		{"{\n\t\"mysql\": { \"port\": 1\n\t\"host\": \"x\" }\n}", `line 3, column 2: invalid character '"' after object value`},
		{`{"mysql": {"port": 3306}`, "unexpected EOF"},
		{"{\"mysql\": {\n\"basedir\": \"/m\xfc\"}}", "line 2, column 15: invalid UTF-8"},
		{`{"mysql": "root"}`, "line 1, column 11: mysql is not a JSON object"},
		{`{"mysql": {"port": 3306}}`, "server.endpoint is missing"},
		{`{"server": {"endpoint": "${YOUR-HOST}:8801"}}`, "line 1, column 25 server.endpoint is still the placeholder from Xenon's sample"},
		{`{"server": {"endpoint": "0.0.0.0:8801"}}`, `server.endpoint is "0.0.0.0:8801": want this host's address`},
		{`{"server": {"endpoint": "10.0.0.1"}, "mysql": {"port": "33o6"}}`, `mysql.port is "33o6": want a whole number from 1 to 65535`},
		{`{"server": {"endpoint": "10.0.0.1"}, "raft": {"election-timeout": "NaN"}}`, "raft.election-timeout is"},
		{`{"server": {"endpoint": "10.0.0.1"}, "mysql": {"port": 0, "master-sysvars": "a b=1"}}`, `mysql.port is "0": want a whole number from 1 to 65535; line 1, column 77 mysql.master-sysvars has "a b=1"`},
	} {
		f, err := Parse([]byte(c.text))
		if err == nil {
			_, err = Translate(f, Options{})
		}
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hid") {
			t.Errorf("%q: got %v, want %s", c.text, err, c.want)
		}
	}
}

// leader translates a pair of leader start and stop commands.
func leader(t *testing.T, start, stop string) (Import, config.Config) {
	t.Helper()
	in := translate(t, `{"server": {"endpoint": "10.0.0.1:8801"}, "backup": {"backupdir": "/d"}, "raft": {"leader-start-command": `+literal(start)+`, "leader-stop-command": `+literal(stop)+`}}`, Options{})
	return in, load(t, in.Config)
}

func TestLeaderCommands(t *testing.T) {
	const at = "10.0.0.100 eth0"
	for _, c := range []struct{ start, vip, hook, left string }{
		{"ip a a 10.0.0.100/32 dev eth0", at, "", ""},
		{"sudo -n /usr/sbin/ip -4 address replace 10.0.0.100/24 brd + dev eth0 label eth0:1 2>&1", at, "", ""},
		{"/sbin/ifconfig eth0:1 10.0.0.100 netmask 255.255.255.0 up; arping -c 3 -A 10.0.0.100 -I eth0", at, "", ""},
		{"ip a a fd00::100/64 dev eth0", "fd00::100 eth0", "", ""},
		{"ip a a 10.0.0.100/24 dev eth0; ip a a 10.0.0.101/24 dev eth1", at + ", 10.0.0.101 eth1", "", ""},
		{"VIP=10.0.0.100 DEV=eth0; ip a a ${VIP}/24 dev $DEV && sleep 1", at, "", ""},
		{"ip a a 10.0.0.100/24 dev eth0 || logger failed; /opt/tell up", at, "/opt/tell up", ""},
		{"/opt/tell up && ip a a 10.0.0.100/24 dev eth0 && date > /tmp/now", at, "/opt/tell up && date > /tmp/now", ""},
		{"ip a a 10.0.0.100/24 dev eth0 && curl http://10.0.0.9/up?ip=10.0.0.100", at, "curl http://10.0.0.9/up?ip=$HA_VIP", ""},
		{"tell one & ip a a 10.0.0.100/24 dev eth0 & tell two & tell three 2>&1 &", at, "tell one & tell two & tell three 2>&1 &", ""},
		{"ip a a 10.0.0.100/24 dev eth0 && tell '10.0.0.100'", at, "", "the command names a virtual IP"},
		{"if ! ip a | grep -q 10.0.0.100; then ip a a 10.0.0.100/24 dev eth0; fi; /opt/tell up", at, "", "within a script"},
		{"for h in a b; do ssh $h tell up; done", "", "for h in a b; do ssh $h tell up; done", ""},
		{"case $(hostname) in a) tell a;; *) tell b;; esac", "", "case $(hostname) in a) tell a;; *) tell b;; esac", ""},
		{"ip a a 10.0.0.100/32 dev lo", "", "", "adds an address to the loopback interface"},
		{"/etc/xenon/vip.sh start", "", "/etc/xenon/vip.sh start", ""},
		{"ip route add 10.1.0.0/16 via 10.0.0.9", "", "ip route add 10.1.0.0/16 via 10.0.0.9", ""},
		{"echo x | mail ops", "", "echo x | mail ops", ""},
		{"ip a a 10.0.0.100/24 dev eth0 && date |& mail ops", at, "date |& mail ops", ""},
		{"ip a a 10.0.0.100/24 dev eth0 | logger", at, "", ""},
		{"nop", "", "", "the command does nothing"},
		{"", "", "", ""},
	} {
		in, conf := leader(t, c.start, "ip a d 10.0.0.100/24 dev eth0")
		var vips []string
		for _, v := range conf.VIPs {
			vips = append(vips, v.Address+" "+v.Interface)
		}
		if got := strings.Join(vips, ", "); got != c.vip {
			t.Errorf("%s: virtual IPs %q, want %q", c.start, got, c.vip)
		}
		got := ""
		if h := conf.Hooks.OnPromote; len(h) > 0 {
			got = strings.TrimPrefix(strings.Join(h, " "), "bash -c ")
		}
		if got != c.hook {
			t.Errorf("%s: hook %q, want %q", c.start, got, c.hook)
		}
		if c.left != "" && !strings.Contains(text(in.Left), c.left) {
			t.Errorf("%s: left\n%s, want %s", c.start, text(in.Left), c.left)
		}
		if asks := strings.Contains(strings.Join(in.Todo, " "), "puts an address on an interface"); asks != (c.vip == "" && c.hook != "") {
			t.Errorf("%s: todo %q", c.start, in.Todo)
		}
	}
	if _, c := leader(t, "ip a d 10.0.0.100/32 dev eth0", "ip a a 10.0.0.100/32 dev eth0"); len(c.VIPs) != 1 {
		t.Errorf("as `xenoncli init` writes them: %+v", c.VIPs)
	}
}

func TestPrivate(t *testing.T) {
	for hook, want := range map[string]bool{
		"/opt/tell up": false, "mysql -uroot -phidden -e 'x'": true, "curl -H \"Authorization: Bearer x\" http://h": true, "PASSWORD=x tell": true, "curl http://me:x@h/": true,
	} {
		if in, _ := leader(t, hook, ""); in.Private != want {
			t.Errorf("%s: private is %v", hook, in.Private)
		}
	}
	in := translate(t, `{"server": {"endpoint": "10.0.0.1"}, "mysql": {"passwd": "sesame"}, "raft": {"leader-start-command": "tell sesame"}}`, Options{})
	if !in.Private {
		t.Error("a password of Xenon's in a hook is not noticed")
	}
}

func TestVariables(t *testing.T) {
	in := translate(t, `{"server": {"endpoint": "10.0.0.1"}, "backup": {"backupdir": "/d"}, "mysql": {"master-sysvars":
		" Innodb-IO-Capacity = 100; innodb_io_capacity=200; max_heap_table_size=64*1024*1024; event_scheduler=ON; long_query_time=0.5; sql_mode='ANSI'; validate_password.policy=LOW;@@global.read_only=0;tokudb_fsync_log_period=default;"}}`, Options{})
	want := config.Variables{"innodb_io_capacity": int64(200), "max_heap_table_size": int64(64 << 20), "event_scheduler": "ON", "long_query_time": 0.5, "sql_mode": "ANSI", "validate_password.policy": "LOW"}
	if got := load(t, in.Config).MySQL.PrimaryVariables; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if left := text(in.Left); !strings.Contains(left, "sysvars: read_only: ha sets this variable") || !strings.Contains(left, "sysvars: tokudb_fsync_log_period: MySQL 8 does not have this variable") {
		t.Error(left)
	}
}

func TestUnknownAndDuplicateKeys(t *testing.T) {
	in := translate(t, `{"server": {"endpoint": "10.0.0.1"}, "mysql": {"prot": 1, "port": 3307, "port": 3308, "admit-defeat-ping-cnt": 4}}`, Options{DataDir: "/data"})
	c := load(t, in.Config)
	if left := text(in.Left); c.MySQL.Port != 3308 || c.MySQL.DataDir != "/data" || !strings.Contains(left, "mysql.prot: Xenon does not know this key either (mysql.port?)") ||
		!strings.Contains(left, "mysql.port in line 1, column 67: the key appears again") || !slices.Equal(in.Policy, []string{"hung_after=5s"}) {
		t.Errorf("%d %s %v", c.MySQL.Port, left, in.Policy)
	}
}

func TestDataDir(t *testing.T) {
	for text, want := range map[string]string{
		"[mysqld]\ndatadir=/data": "/data",
		"[client]\ndatadir=/no\n[mysqld]\r\n datadir = \"/a b\" # here\r\n":            "/a b",
		"[mysqld]\n#datadir=/no\n[mysqld-8.0]\ndatadir=/new\n[mysqldump]\ndatadir=/no": "/new",
		"[mysqld]\nport=1": "",
	} {
		if got := DataDir(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// Every successful import produces a file that an agent can read.
func FuzzImport(f *testing.F) {
	files, _ := filepath.Glob("testdata/*.json")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		file, err := Parse(text)
		if err != nil {
			return
		}
		in, err := Translate(file, Options{})
		if err != nil {
			return
		}
		var c config.Config
		meta, err := toml.Decode(in.Config, &c)
		if err != nil || len(meta.Undecoded()) > 0 {
			t.Fatalf("%v %v\n%s", err, meta.Undecoded(), in.Config)
		}
		if _, err := raftfsm.DefaultPolicy().With(in.Policy...); err != nil {
			t.Fatal(err)
		}
		if bytes.Contains([]byte(strings.Join(c.Hooks.OnPromote, " ")), []byte("ip a a ")) && len(c.VIPs) > 0 {
			t.Fatalf("a hook manages an address:\n%s", in.Config)
		}
	})
}
