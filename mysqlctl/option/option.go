// Package option parses the options of mysqld, which accepts many spellings of each.
package option

import (
	"regexp"
	"slices"
	"strings"
)

// Option is an option as the user wrote it, such as "--loose-sql_mode=ANSI". The leading dashes may be missing.
type Option string

// New returns the option that sets a variable.
func New(name, value string) Option {
	return Option("--" + strings.ReplaceAll(name, "_", "-") + "=" + value)
}

// Name returns the variable that a name or a whole option refers to. See [Option.Name].
func Name(text string) string { return Option(text).Name() }

// wholeNames are the options whose first word only looks like a prefix.
var wholeNames = []string{
	"skip_external_locking", "skip_grant_tables", "skip_host_cache", "skip_name_resolve", "skip_networking", "skip_new",
	"skip_parallel_replication", "skip_replica_start", "skip_replication", "skip_show_database", "skip_slave_start", "skip_stack_trace",
	"enable_cascade_triggers", "enable_secondary_engine_statistics",
}

// parse returns the variable's name, and the last of the prefixes skip, disable, enable and autoset, if there is one.
func (o Option) parse() (name, prefix string, loose bool) {
	name, _, _ = strings.Cut(strings.TrimPrefix(string(o), "--"), "=")
	name = strings.ToLower(strings.ReplaceAll(strings.TrimSpace(name), "-", "_"))
	for !slices.Contains(wholeNames, name) {
		word, rest, _ := strings.Cut(name, "_")
		switch word {
		case "loose":
			loose = true
		case "skip", "disable", "enable", "autoset":
			prefix = word
		default:
			return name, prefix, loose
		}
		name = rest
	}
	return name, prefix, loose
}

// Name returns the variable that the option sets: in lower case, with underscores, and without prefixes such as
// loose and skip. It does not expand the abbreviations that MariaDB accepts.
func (o Option) Name() string {
	name, _, _ := o.parse()
	return name
}

// Prefix returns "skip", "disable", "enable" or "autoset" if the option has that prefix, and otherwise "".
func (o Option) Prefix() string {
	_, prefix, _ := o.parse()
	return prefix
}

// Text returns what follows the equals sign, such as a path. It is "" for an option that only turns something on or off.
func (o Option) Text() string {
	if o.Prefix() != "" {
		return ""
	}
	_, text, _ := strings.Cut(string(o), "=")
	return text
}

// Value returns the value that the variable gets: ON for --name and --enable-name, OFF for --skip-name and
// --disable-name, AUTO for MariaDB's --autoset-name, and otherwise Text.
func (o Option) Value() string {
	_, text, hasText := strings.Cut(string(o), "=")
	switch prefix := o.Prefix(); {
	case prefix == "" && hasText:
		return text
	case prefix == "autoset":
		return "AUTO"
	case (prefix == "" || prefix == "enable") == (text != "0"): // --skip-name=0 is a double negation
		return "ON"
	}
	return "OFF"
}

// IsLoose reports whether a server that does not know the option ignores it.
func (o Option) IsLoose() bool {
	_, _, loose := o.parse()
	return loose
}

// Loose returns the option with the prefix loose.
func (o Option) Loose() Option {
	if o.IsLoose() {
		return o
	}
	return Option("--loose-" + strings.TrimPrefix(string(o), "--"))
}

// IsRepeatable reports whether each use of the option adds to the earlier ones instead of replacing them.
func (o Option) IsRepeatable() bool {
	name := o.Name()
	return strings.HasPrefix(name, "replicate_") ||
		slices.Contains([]string{"plugin_load_add", "performance_schema_instrument", "binlog_do_db", "binlog_ignore_db"}, name)
}

var (
	secretName = regexp.MustCompile(`(password|pwd|secret|token|secret_key|secret_id)$`)
	// switchValue distinguishes options like mysql_native_password=ON from those that hold a password.
	switchValue = regexp.MustCompile(`(?i)^(|0|1|on|off|true|false|force|force_plus_permanent)$`)
)

// IsSecret reports whether the option holds a credential.
func (o Option) IsSecret() bool {
	return secretName.MatchString(o.Name()) && !switchValue.MatchString(o.Text())
}

var escaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)

// Line returns the option as a line of my.cnf, without the line break.
func (o Option) Line() string {
	name, text, hasText := strings.Cut(strings.TrimPrefix(string(o), "--"), "=")
	if !hasText {
		return name
	}
	return name + `="` + escaper.Replace(text) + `"`
}

// Set holds the last option for each variable, by Name.
type Set map[string]Option

// Parse returns the options that are in effect after mysqld has read args in order.
func Parse(args []string) Set {
	set := make(Set, len(args))
	for _, arg := range args {
		set[Name(arg)] = Option(arg)
	}
	return set
}

// Has reports whether an option sets the variable.
func (s Set) Has(name string) bool { return s[name] != "" }

// Text returns the [Option.Text] for a variable, or "" if no option sets it.
func (s Set) Text(name string) string { return s[name].Text() }

// Value returns the [Option.Value] for a variable, or "" if no option sets it.
func (s Set) Value(name string) string {
	if !s.Has(name) {
		return ""
	}
	return s[name].Value()
}

var nameLike = regexp.MustCompile(`[a-z][a-z0-9_]*`)

// NamedIn returns those of the names that a message mentions, in any spelling.
func NamedIn(message string, names []string) []string {
	var mentioned []string
	for _, word := range nameLike.FindAllString(strings.ToLower(strings.ReplaceAll(message, "-", "_")), -1) {
		mentioned = append(mentioned, Name(word))
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !slices.Contains(mentioned, name) })
}
