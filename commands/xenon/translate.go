package xenon

import (
	"fmt"
	"math"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ha/config"
	"ha/internal/coded"
)

// Options are the inputs to [Translate] that a xenon.json does not contain.
type Options struct {
	Join    []string // addresses of other agents
	DataDir string   // mysqld's datadir, from my.cnf
}

// Import is the result of translating a Xenon configuration.
type Import struct {
	// Config is the agent's configuration file. Private is set if a hook in it may contain a password.
	Config  string
	Private bool
	Became  []Note   // translated keys, and their counterparts in Config or Policy
	Left    []Note   // keys that were not carried over, and why
	Policy  []string // cluster settings, each name=value
	Todo    []string // steps left to the operator
	// Login is the text of a my.cnf with Xenon's MySQL account, or "" if Xenon's configuration has no account.
	Login string
}

// Note is a line of the import report: one or more Xenon keys, and what became of them.
type Note struct{ Keys, Text string }

// translation is the state of one call of Translate.
type translation struct {
	*File
	Options
	out  Import
	done map[string]bool // the Xenon keys that the import report already mentions
	errs []string
	file document
	port int // of mysqld
}

// Translate converts a Xenon configuration for ha. It reports all invalid values in one error.
func Translate(f *File, o Options) (Import, error) {
	t := &translation{File: f, Options: o, done: map[string]bool{}}
	t.node()
	t.mysqld()
	t.variables()
	t.leaderCommands()
	t.log()
	t.policy()
	t.login()
	t.remainingKeys()
	if len(t.errs) > 0 {
		return Import{}, coded.Usage("%s", strings.Join(t.errs, "; "))
	}
	t.out.Config = t.file.String()
	return t.out, nil
}

func (t *translation) translated(key, format string, args ...any) {
	t.done[key] = true
	t.out.Became = append(t.out.Became, Note{key, fmt.Sprintf(format, args...)})
}

func (t *translation) notTranslated(key, format string, args ...any) {
	t.done[key] = true
	text := fmt.Sprintf(format, args...)
	if i := slices.IndexFunc(t.out.Left, func(n Note) bool { return n.Text == text }); i >= 0 {
		t.out.Left[i].Keys += ", " + key // keys with the same reason share one note
	} else {
		t.out.Left = append(t.out.Left, Note{key, text})
	}
}

func (t *translation) addError(e entry, format string, args ...any) {
	t.errs = append(t.errs, strings.TrimSpace(e.where+" "+e.key)+" "+fmt.Sprintf(format, args...))
}

// number returns a key's value as an integer. It also accepts "12" and 12.0.
func (t *translation) number(key string, least, most int) (n int, given bool) {
	e, given := t.get(key)
	if !given || t.placeholder(e) {
		return 0, false
	}
	v, err := strconv.ParseFloat(strings.TrimSpace(e.value), 64)
	if err != nil || v != math.Trunc(v) || v < float64(least) || v > float64(most) {
		t.addError(e, "is %q: want a whole number from %d to %d", e.value, least, most)
		return 0, false
	}
	return int(v), true
}

// placeholder reports whether a value is a placeholder from Xenon's sample, and if so records an error.
func (t *translation) placeholder(e entry) bool {
	if !strings.Contains(e.value, "{YOUR-") {
		return false
	}
	t.addError(e, "is still the placeholder from Xenon's sample: replace it")
	return true
}

// node translates the agent's own settings.
func (t *translation) node() {
	e, given := t.get("server.endpoint")
	switch addr := config.WithPort(strings.TrimSpace(e.value), config.DefaultPort); {
	case !given:
		t.addError(e, "is missing: set it to this host's address")
	case t.placeholder(e):
	default:
		host, port, err := net.SplitHostPort(addr)
		ip, _ := netip.ParseAddr(host)
		if n, perr := strconv.Atoi(port); err != nil || host == "" || perr != nil || n < 1 || n > 65535 || ip.IsUnspecified() {
			t.addError(e, "is %q: want this host's address, like 10.0.0.1:8801", e.value)
		}
		t.file.set("listen", addr, "")
		t.translated(e.key, "listen")
	}
	if len(t.Join) > 0 {
		t.file.set("join", t.Join, "")
	} else {
		t.out.Todo = append(t.out.Todo,
			"on all hosts but the first, add another agent's address to the configuration: "+
				"join = [\"ADDRESS\"] (the --join flag of this command adds that line)")
	}
	t.file.set("secret_file", "/etc/ha/secret", "the same on all hosts: create it with `ha keygen`")
	if e, given := t.get("raft.super-idle"); given {
		if e.value == "true" {
			t.file.set("role", config.RoleFollower, "")
			t.translated(e.key, "role = %q", config.RoleFollower)
		} else {
			t.notTranslated(e.key, "no setting is needed: in ha, a replica can be promoted by default")
		}
	}
}

// mysqld translates the settings for starting mysqld.
func (t *translation) mysqld() {
	t.file.table("[mysql]")
	if e, given := t.get("mysql.basedir"); given && !t.placeholder(e) {
		if base := filepath.Clean("/" + strings.TrimSuffix(t.text(e.key), "/bin")); base == "/usr" || base == "/" {
			t.notTranslated(e.key, "the mysqld in PATH is used")
		} else {
			t.file.set("mysqld", filepath.Join(base, "bin/mysqld"), "")
			t.translated(e.key, "mysql.mysqld")
		}
	}
	t.dataDir()
	if e, given := t.get("mysql.defaults-file"); given && !t.placeholder(e) {
		t.file.set("defaults_file", strings.TrimSpace(e.value), "")
		t.translated(e.key, "mysql.defaults_file")
	}
	if version := t.text("mysql.version"); version == "mysql56" || version == "mysql57" {
		t.out.Todo = append(t.out.Todo, "upgrade mysqld if it is older than 8.0")
	}
	t.port = config.DefaultMySQLPort
	if port, given := t.number("mysql.port", 1, 65535); given {
		t.port = port
		t.file.set("port", port, "")
		t.translated("mysql.port", "mysql.port")
	}
}

// dataDir sets mysql.data_dir to the datadir in my.cnf. If that is unknown it uses Xenon's backupdir,
// which is normally the data directory, because Xenon rebuilds a server into it.
func (t *translation) dataDir() {
	e, given := t.get("backup.backupdir")
	dir := strings.TrimSpace(e.value)
	switch {
	case t.DataDir != "" && given && filepath.Clean(dir) != filepath.Clean(t.DataDir):
		t.notTranslated(e.key, "my.cnf sets a different datadir, which takes precedence")
		dir = t.DataDir
	case t.DataDir != "":
		dir = t.DataDir
	case !given:
		t.out.Todo = append(t.out.Todo, "name mysqld's data directory in `mysql.data_dir`: my.cnf could not be read here")
		return
	case t.placeholder(e):
		return
	default:
		t.out.Todo = append(t.out.Todo, "check that `mysql.data_dir` is the datadir of your my.cnf, which could not be read here")
	}
	t.file.set("data_dir", dir, "")
	if !t.done[e.key] && given {
		t.translated(e.key, "mysql.data_dir")
	}
}

var levels = map[string]string{"debug": "debug", "info": "info", "warning": "warn", "error": "error", "fatal": "error", "panic": "error"}

func (t *translation) log() {
	e, given := t.get("log.level")
	if !given {
		return
	}
	level, ok := levels[strings.ToLower(strings.TrimSpace(e.value))]
	if !ok {
		t.notTranslated(e.key, "unknown level: the agent uses info")
		return
	}
	t.file.table("[log]")
	t.file.set("level", level, "")
	t.translated(e.key, "log.level")
}

// login extracts the account that `ha takeover` uses to connect to mysqld.
func (t *translation) login() {
	user, ok := t.get("mysql.admin")
	password, _ := t.get("mysql.passwd")
	for _, e := range []entry{user, password} {
		if e.value != "" {
			t.notTranslated(e.key, "the agent creates its own account; `ha takeover --login FILE` needs Xenon's account only once, for the takeover")
		}
	}
	if ok && !strings.ContainsAny(user.value+password.value, "\r\n") {
		host := t.text("mysql.host")
		if host == "" || host == "localhost" {
			host = "127.0.0.1" // Xenon does not use the socket
		}
		t.out.Login = fmt.Sprintf("[client]\nuser = %s\npassword = %s\nhost = %s\nport = %d\n", quoted(user.value), quoted(password.value), host, t.port)
	}
}

// quoted quotes a value for a my.cnf.
func quoted(s string) string { return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"` }

// remainingKeys adds a note for each key that was not translated.
func (t *translation) remainingKeys() {
	for _, e := range t.entries {
		if t.done[e.key] || strings.TrimSpace(e.value) == "" {
			continue
		}
		switch reason, ok := unused[e.key]; {
		case ok:
			t.notTranslated(e.key, "%s", reason)
		case slices.Contains(used, e.key): // the key's invalid value has already been reported as an error
		default:
			reason = "Xenon does not know this key either"
			if near := config.Nearest(e.key, knownKeys()); near != "" {
				reason += " (" + near + "?)"
			}
			t.notTranslated(e.key, "%s", reason)
		}
	}
	for _, e := range t.overridden {
		t.notTranslated(e.key+" in "+e.where, "the key appears again further down, and Xenon uses the last value")
	}
}
