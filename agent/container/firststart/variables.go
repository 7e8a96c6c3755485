package firststart

import (
	"cmp"
	"log/slog"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"ha/internal/coded"
	"ha/mysqlctl"
)

// prefixes begin the variables of the official images. As in MariaDB's image, the first takes precedence.
var prefixes = []string{"MARIADB_", "MYSQL_"}

// refused are the official variables without which an account would be missing or less protected than intended.
var refused = []string{"RANDOM_ROOT_PASSWORD", "ONETIME_PASSWORD", "ROOT_PASSWORD_HASH", "PASSWORD_HASH", "USER_HOST"}

// ignored are the other official variables that have no effect.
var ignored = []string{
	"ALLOW_EMPTY_PASSWORD", "ALLOW_EMPTY_ROOT_PASSWORD", "AUTO_UPGRADE", "DISABLE_UPGRADE_BACKUP", "LOG_CONSOLE",
	"MYSQL_LOCALHOST_USER", "MYSQL_LOCALHOST_GRANTS", "HEALTHCHECK_GRANTS",
	"MASTER_HOST", "MASTER_PORT", "REPLICATION_USER", "REPLICATION_PASSWORD", "REPLICATION_PASSWORD_HASH",
}

const (
	scriptDir   = "/docker-entrypoint-initdb.d"
	maxDatabase = 64
	maxUser     = 32
)

// FromEnvironment reads the variables of the official MySQL and MariaDB images, and reports the unsupported ones.
func FromEnvironment(log *slog.Logger) (f mysqlctl.FirstStart, err error) {
	if names := present(refused...); len(names) > 0 {
		return f, coded.Usage("%s is not supported", names[0]).
			WithHint("Remove it. Passwords come from MYSQL_ROOT_PASSWORD and MYSQL_PASSWORD, or their _FILE forms.")
	}
	for _, name := range present(ignored...) {
		log.Warn("this variable of the official image is not supported and has no effect", "variable", name)
	}
	if scripts, _ := os.ReadDir(scriptDir); len(scripts) > 0 {
		log.Warn("initialization scripts are not run: load them through the router once the cluster is up", "dir", scriptDir)
	}
	for key, field := range map[string]*string{
		"DATABASE": &f.Database, "USER": &f.User, "PASSWORD": &f.Password, "ROOT_PASSWORD": &f.RootPassword, "ROOT_HOST": &f.RootHost,
	} {
		*field, err = value(key)
		if err != nil {
			return f, err
		}
	}
	for _, name := range present("PASSWORD", "ROOT_PASSWORD") {
		_ = os.Unsetenv(name) // mysqld and hooks would inherit it
	}
	if f.RootPassword != "" {
		f.RootHost = cmp.Or(f.RootHost, "%")
	}
	return f, check(f)
}

// present returns the variables that are set for the given keys, in order of precedence.
func present(keys ...string) (names []string) {
	for _, key := range keys {
		for _, prefix := range prefixes {
			names = append(names, prefix+key, prefix+key+"_FILE")
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return os.Getenv(name) == "" })
}

func value(key string) (string, error) {
	names := present(key)
	if len(names) == 0 {
		return "", nil
	}
	name := names[0]
	if slices.Contains(names, name+"_FILE") {
		return "", coded.Usage("%s and %s_FILE are both set", name, name).WithHint("Remove one of them.")
	}
	if !strings.HasSuffix(name, "_FILE") {
		return os.Getenv(name), nil
	}
	data, err := os.ReadFile(os.Getenv(name))
	if err != nil {
		return "", coded.Usage("%s: %w", name, err).WithHint("Mount the file so that user %d can read it.", os.Geteuid())
	}
	text := strings.TrimRight(string(data), "\r\n")
	if text == "" {
		return "", coded.Usage("%s: %s is empty", name, os.Getenv(name)).WithHint("Write the value into the file.")
	}
	return text, nil
}

func check(f mysqlctl.FirstStart) error {
	switch {
	case f.User == "root":
		return coded.Usage("MYSQL_USER cannot be root").WithHint("Remove it, and set MYSQL_ROOT_PASSWORD.")
	case strings.HasPrefix(f.User, "ha_"), utf8.RuneCountInString(f.User) > maxUser:
		return coded.Usage("MYSQL_USER: %q cannot be used", f.User).WithHint("Use at most %d characters, and do not begin with ha_.", maxUser)
	case (f.User == "") != (f.Password == ""):
		return coded.Usage("only one of MYSQL_USER and MYSQL_PASSWORD is set").WithHint("Set both or neither.")
	case f.RootHost != "" && f.RootPassword == "":
		return coded.Usage("MYSQL_ROOT_HOST is set without MYSQL_ROOT_PASSWORD").WithHint("Set a password, or remove the variable.")
	case slices.Contains([]string{"ha", "mysql", "sys", "performance_schema", "information_schema"}, strings.ToLower(f.Database)):
		return coded.Usage("MYSQL_DATABASE: %q belongs to the server or to ha", f.Database).WithHint("Choose another name.")
	case utf8.RuneCountInString(f.Database) > maxDatabase, strings.HasSuffix(f.Database, " "):
		return coded.Usage("MYSQL_DATABASE: %q is not a valid name", f.Database).WithHint("Use at most %d characters, without a space at the end.", maxDatabase)
	}
	return nil
}
