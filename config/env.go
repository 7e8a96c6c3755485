package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ha/internal/coded"
)

// EnvPrefix begins the name of every environment variable that sets a configuration key.
const EnvPrefix = "HA_CFG_"

// fileSuffix marks a variable that names a file with the value.
const fileSuffix = "_FILE"

// EnvName returns the environment variable of a key: HA_CFG_MYSQL_PORT for mysql.port.
func EnvName(key string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

// credentialVariable matches the variables that can contain a secret. Commands often contain tokens.
var credentialVariable = regexp.MustCompile(`^` + EnvPrefix +
	`(SECRET|NOTIFY_(WEBHOOK|COMMAND)|MYSQL_(OPTIONS|\w+_VARIABLES)|HOOKS_ON_(PROMOTE|DEMOTE)|ADDRESS_\d+_(COMMAND|CHECK|RELEASE))$`)

// hidden holds the variables that HideCredentials has removed from the environment.
var hidden = map[string]string{}

// HideCredentials keeps child processes, such as mysqld and hooks, from inheriting the variables that can contain
// a secret. They still apply to this process. Call it before any goroutine reads the configuration.
func HideCredentials() {
	for name, value := range environment() {
		if credentialVariable.MatchString(name) {
			hidden[name] = value
			_ = os.Unsetenv(name)
		}
	}
}

// Environ returns the environment for another ha process, including what [HideCredentials] has removed.
func Environ() []string {
	all := os.Environ()
	for name, value := range hidden {
		all = append(all, name+"="+value)
	}
	return all
}

// IgnoreEnvironment removes all configuration variables, for this process and its children.
func IgnoreEnvironment() {
	for name := range environment() {
		delete(hidden, name)
		_ = os.Unsetenv(name)
	}
}

// InEnvironment reports whether any configuration variable is set.
func InEnvironment() bool { return len(environment()) > 0 }

// environment returns the configuration variables. An empty variable counts as unset, because
// Compose expands an undefined ${NAME} to an empty string.
func environment() map[string]string {
	vars := maps.Clone(hidden)
	for _, entry := range os.Environ() {
		if name, value, _ := strings.Cut(entry, "="); strings.HasPrefix(name, EnvPrefix) && strings.TrimSpace(value) != "" {
			vars[name] = value
		}
	}
	return vars
}

// LoadWithEnvironment reads the file at path, unless path is empty, and overrides its keys with the
// environment's. On error it also returns the values that could be read.
func LoadWithEnvironment(path string) (c Config, err error) {
	if path != "" {
		c, err = LoadPartial(path)
	}
	if envErr := c.applyEnvironment(environment()); err == nil {
		err = envErr
	}
	return c, err
}

// envReader sets the fields of a Config from variables.
type envReader struct {
	unread   map[string]string
	known    []string          // variables without EnvPrefix, to suggest for a misspelled one
	origin   map[string]string // see Config.Origin
	problems problems
}

func (c *Config) applyEnvironment(vars map[string]string) error {
	if len(vars) == 0 {
		return nil
	}
	r := envReader{unread: maps.Clone(vars), origin: map[string]string{}}
	r.readTable(reflect.ValueOf(c).Elem(), "")
	r.overridePair("secret", &c.Secret, &c.SecretFile)
	r.overridePair("notify.webhook", &c.Notify.Webhook, &c.Notify.WebhookFile)
	c.Origin = r.origin
	for _, name := range slices.Sorted(maps.Keys(r.unread)) {
		if near := Nearest(strings.TrimPrefix(name, EnvPrefix), r.known); near != "" {
			r.problems.add(name, "unknown variable (did you mean %s?)", EnvPrefix+near)
		} else {
			r.problems.add(name, "unknown variable")
		}
	}
	if len(r.problems) == 0 {
		return nil
	}
	return coded.Usage("environment: %s", strings.Join(r.problems, "; ")).
		WithHint("See \"Environment variables\" in docs/reference/configuration.md.")
}

// overridePair makes the variable for either KEY or KEY_file override both keys of the file.
func (r *envReader) overridePair(key string, value, file *string) {
	switch hasValue, hasFile := r.origin[key] != "", r.origin[key+"_file"] != ""; {
	case hasValue && hasFile:
		r.problems.add(EnvName(key), "and %s are both set: keep one", EnvName(key)+fileSuffix)
	case hasValue:
		*file = ""
	case hasFile:
		*value = ""
	}
}

func (r *envReader) readTable(table reflect.Value, prefix string) {
	keys := configKeys(table.Type(), prefix)
	for f, field := range table.Fields() {
		tag, _, _ := strings.Cut(f.Tag.Get("toml"), ",")
		switch key := prefix + tag; {
		case tag == "-":
		case f.Type.Kind() == reflect.Struct:
			r.readTable(field, key+".")
		case f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct:
			r.readTables(field, key)
		default:
			r.readKey(field, key, slices.Contains(keys, key+"_file"))
		}
	}
}

// readTables reads a list of tables, numbered from 0. If there are any, they replace the file's list.
func (r *envReader) readTables(field reflect.Value, key string) {
	for list := reflect.Zero(field.Type()); ; {
		entry, before := reflect.New(field.Type().Elem()).Elem(), len(r.unread)
		r.readTable(entry, key+"."+strconv.Itoa(list.Len())+".")
		if len(r.unread) == before {
			return
		}
		list = reflect.Append(list, entry)
		field.Set(list)
		r.origin[key] = EnvName(key) + "_*"
	}
}

// readKey sets a field from NAME or NAME_FILE. If hasFileKey is set, NAME_FILE belongs to the key KEY_file.
func (r *envReader) readKey(field reflect.Value, key string, hasFileKey bool) {
	name := EnvName(key)
	r.known = append(r.known, strings.TrimPrefix(name, EnvPrefix))
	text, isSet := r.unread[name]
	delete(r.unread, name)
	var err error
	switch path, inFile := r.unread[name+fileSuffix]; {
	case inFile && !hasFileKey:
		delete(r.unread, name+fileSuffix)
		if isSet {
			r.problems.add(name, "and %s are both set: keep one", name+fileSuffix)
			return
		}
		name += fileSuffix
		text, err = readValueFile(path)
	case !isSet:
		return
	case strings.HasSuffix(name, fileSuffix) || key == "http.key":
		err = checkIsPath(text)
	}
	if err == nil {
		err = setFromText(field, strings.TrimSpace(text))
	}
	if err != nil {
		r.problems.add(name, "%s", err)
		return
	}
	r.origin[key] = name
}

// checkIsPath rejects a secret that was given in place of a path, before a message can quote it.
func checkIsPath(text string) error {
	if _, err := os.Stat(text); err != nil && !strings.HasPrefix(text, "/") {
		return errors.New("names no file: give the file's absolute path, not its content")
	}
	return nil
}

func readValueFile(path string) (string, error) {
	if err := checkIsPath(path); err != nil {
		return "", err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, Cause(err))
	}
	if strings.TrimSpace(string(text)) == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return string(text), nil
}

// nameVariables adds to each problem the variable that has set its key.
func (c *Config) nameVariables(f problems) {
	for i, problem := range f {
		key, text, _ := strings.Cut(problem, ": ")
		name := c.Origin[key]
		if end := strings.IndexAny(key, ".[ "); name == "" && end > 0 {
			name = c.Origin[key[:end]] // an entry of a list of tables
		}
		if name != "" {
			f[i] = fmt.Sprintf("%s (%s): %s", key, name, text)
		}
	}
}
