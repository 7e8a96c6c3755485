package mysqlctl

import (
	"context"
	"os/exec"
	"regexp"
	"strings"
)

var (
	secretName = regexp.MustCompile(`(?i)(password|pwd|secret|token|secret_key|secret_id)$`)
	// switchValue distinguishes options like mysql_native_password=ON from those that hold a password.
	switchValue = regexp.MustCompile(`(?i)^(|0|1|on|off|true|false|force|force_plus_permanent)$`)
)

// IsSecretOption reports whether an option of mysqld, given as --name=value, holds a credential.
func IsSecretOption(option string) bool {
	_, value, _ := strings.Cut(option, "=")
	return secretName.MatchString(optionName(option)) && !switchValue.MatchString(value)
}

// pipedDefaults makes mysqld read its option file from standard input.
const pipedDefaults = "--defaults-file=/dev/stdin"

var optionEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)

// mysqldCommand prepares a short run of mysqld. If args begin with pipedDefaults, the options in piped are
// passed on standard input. That keeps secrets from my.cnf off the command line, which all users can read.
func mysqldCommand(ctx context.Context, mysqld string, args, piped []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, mysqld, args...)
	if args[0] != pipedDefaults {
		return cmd
	}
	var file strings.Builder
	file.WriteString("[mysqld]\n")
	for _, option := range piped {
		name, value, hasValue := strings.Cut(strings.TrimPrefix(option, "--"), "=")
		file.WriteString(name)
		if hasValue {
			file.WriteString(`="` + optionEscaper.Replace(value) + `"`)
		}
		file.WriteString("\n")
	}
	cmd.Stdin = strings.NewReader(file.String())
	return cmd
}
