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

	"ha/coded"
	"ha/config"
)

// Options are what a xenon.json does not say.
type Options struct {
	Join    []string // addresses of other agents
	DataDir string   // mysqld's, as its my.cnf says
}

// Import is what a configuration of Xenon is for ha.
type Import struct {
	// Config is the agent's file. Private: a hook in it may hold a password.
	Config  string
	Private bool
	Became  []Note   // keys, and what they are in Config or Policy
	Left    []Note   // keys that were not carried over, and why
	Policy  []string // settings of the cluster, each name=value
	Todo    []string // what Config still needs
	// Login is a my.cnf with the account that Xenon uses, if there is one.
	Login string
}

// Note is what is to be said of keys.
type Note struct{ Keys, Text string }

// translation is the work on one file.
type translation struct {
	*File
	Options
	out    Import
	done   map[string]bool // keys of which something was said
	faults []string
	file   document
	port   int // of mysqld
}

// Translate says what a file of Xenon is for ha. Values that cannot be meant are errors, all of
// them at once.
func Translate(f *File, o Options) (Import, error) {
	t := &translation{File: f, Options: o, done: map[string]bool{}}
	t.node()
	t.mysqld()
	t.variables()
	t.leaderCommands()
	t.log()
	t.policy()
	t.login()
	t.rest()
	if len(t.faults) > 0 {
		return Import{}, coded.Usage("%s", strings.Join(t.faults, "; "))
	}
	t.out.Config = t.file.String()
	return t.out, nil
}

func (t *translation) became(key, format string, args ...any) {
	t.done[key] = true
	t.out.Became = append(t.out.Became, Note{key, fmt.Sprintf(format, args...)})
}

func (t *translation) left(key, format string, args ...any) {
	t.done[key] = true
	t.out.Left = note(t.out.Left, key, fmt.Sprintf(format, args...))
}

// note adds a key to the note that says the same already, if there is one.
func note(notes []Note, key, text string) []Note {
	i := slices.IndexFunc(notes, func(n Note) bool { return n.Text == text })
	if i < 0 {
		return append(notes, Note{key, text})
	}
	notes[i].Keys += ", " + key
	return notes
}

func (t *translation) fault(e entry, format string, args ...any) {
	t.faults = append(t.faults, strings.TrimSpace(e.where+" "+e.key)+" "+fmt.Sprintf(format, args...))
}

// number is a key's whole number, also where it is written as a text or as 12.0.
func (t *translation) number(key string, least, most int) (n int, given bool) {
	e, given := t.get(key)
	if !given || t.template(e) {
		return 0, false
	}
	v, err := strconv.ParseFloat(strings.TrimSpace(e.value), 64)
	if err != nil || v != math.Trunc(v) || v < float64(least) || v > float64(most) {
		t.fault(e, "is %q: want a whole number from %d to %d", e.value, least, most)
		return 0, false
	}
	return int(v), true
}

// template says that a value is still that of Xenon's sample, which is a fault.
func (t *translation) template(e entry) bool {
	if !strings.Contains(e.value, "{YOUR-") {
		return false
	}
	t.fault(e, "is still that of Xenon's sample: put yours there")
	return true
}

// node is what the agent itself is told.
func (t *translation) node() {
	e, given := t.get("server.endpoint")
	switch addr := config.WithPort(strings.TrimSpace(e.value), config.DefaultPort); {
	case !given:
		t.fault(e, "is missing: it is this host's address")
	case t.template(e):
	default:
		host, port, err := net.SplitHostPort(addr)
		ip, _ := netip.ParseAddr(host)
		if n, perr := strconv.Atoi(port); err != nil || host == "" || perr != nil || n < 1 || n > 65535 || ip.IsUnspecified() && ip.IsValid() {
			t.fault(e, "is %q: want this host's address, like 10.0.0.1:8801", e.value)
		}
		t.file.set("listen", addr, "")
		t.became(e.key, "listen")
	}
	if len(t.Join) > 0 {
		t.file.set("join", t.Join, "")
	} else {
		t.out.Todo = append(t.out.Todo, "on all hosts but the first name another agent: join = [\"ADDRESS\"] (--join ADDRESS writes that)")
	}
	t.file.set("secret_file", "/etc/ha/secret", "the same on all hosts: `ha keygen` makes it")
	if e, given := t.get("raft.super-idle"); given {
		if e.value == "true" {
			t.file.set("role", config.RoleFollower, "")
			t.became(e.key, "role = %q", config.RoleFollower)
		} else {
			t.left(e.key, "it is so without a setting")
		}
	}
}

// mysqld is how the server is started.
func (t *translation) mysqld() {
	t.file.table("[mysql]")
	if base := filepath.Clean("/" + strings.TrimSuffix(t.text("mysql.basedir"), "/bin")); t.text("mysql.basedir") != "" {
		if e, _ := t.get("mysql.basedir"); !t.template(e) {
			if base == "/usr" || base == "/" {
				t.left(e.key, "the mysqld in PATH is used")
			} else {
				t.file.set("mysqld", filepath.Join(base, "bin/mysqld"), "")
				t.became(e.key, "mysql.mysqld")
			}
		}
	}
	t.dataDir()
	if e, given := t.get("mysql.defaults-file"); given && !t.template(e) {
		t.file.set("defaults_file", strings.TrimSpace(e.value), "")
		t.became(e.key, "mysql.defaults_file")
	}
	if version := t.text("mysql.version"); version == "mysql56" || version == "mysql57" {
		t.out.Todo = append(t.out.Todo, "upgrade mysqld if it is older than 8.0")
	}
	t.port = config.DefaultMySQLPort
	if port, given := t.number("mysql.port", 1, 65535); given {
		t.port = port
		t.file.set("port", port, "")
		t.became("mysql.port", "mysql.port")
	}
}

// dataDir is that of my.cnf. Xenon does not name it, but empties it for a copy.
func (t *translation) dataDir() {
	e, given := t.get("backup.backupdir")
	dir := strings.TrimSpace(e.value)
	switch {
	case t.DataDir != "" && given && filepath.Clean(dir) != filepath.Clean(t.DataDir):
		t.left(e.key, "my.cnf has the data in another directory, and that counts")
		dir = t.DataDir
	case t.DataDir != "":
		dir = t.DataDir
	case given && t.template(e):
		return
	case !given:
		t.out.Todo = append(t.out.Todo, "name mysqld's data directory in `mysql.data_dir`: my.cnf could not be read here")
		return
	}
	if t.DataDir == "" {
		t.out.Todo = append(t.out.Todo, "see that `mysql.data_dir` is the datadir of your my.cnf, which could not be read here")
	}
	t.file.set("data_dir", dir, "")
	if !t.done[e.key] && given {
		t.became(e.key, "mysql.data_dir")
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
		t.left(e.key, "there is no such level: the agent logs from info on")
		return
	}
	t.file.table("[log]")
	t.file.set("level", level, "")
	t.became(e.key, "log.level")
}

// login is the account with which `ha takeover` asks mysqld.
func (t *translation) login() {
	user, ok := t.get("mysql.admin")
	password, _ := t.get("mysql.passwd")
	for _, e := range []entry{user, password} {
		if e.value != "" {
			t.left(e.key, "the agent makes an account of its own; `ha takeover --login FILE` needs this one once")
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

// quoted is a value as a my.cnf has it.
func quoted(s string) string { return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"` }

// rest says of all other keys that they were not carried over.
func (t *translation) rest() {
	for _, e := range t.entries {
		if t.done[e.key] || strings.TrimSpace(e.value) == "" {
			continue
		}
		switch reason, ok := unused[e.key]; {
		case ok:
			t.left(e.key, "%s", reason)
		case slices.Contains(used, e.key): // its fault is told
		default:
			reason = "Xenon does not know this key either"
			if near := config.Nearest(e.key, knownKeys()); near != "" {
				reason += " (" + near + "?)"
			}
			t.left(e.key, "%s", reason)
		}
	}
	for _, e := range t.twice {
		t.left(e.key+" in "+e.where, "it is there again further down, and Xenon takes the last")
	}
}
