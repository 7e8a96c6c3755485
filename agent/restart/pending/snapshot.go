package pending

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/api"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/option"
	"ha/mysqlctl/optionfile"
)

const (
	// hidden is shown in place of a credential. In a snapshot, the credential's hash follows it.
	hidden = "(hidden)"
	unset  = "(not set)"
	// maxValue is how many characters of a value are shown.
	maxValue = 200
)

// snapshot is the binary and the options that a start of mysqld uses.
type snapshot struct {
	Binary  string            `json:"binary"`
	Options map[string]string `json:"options"`
}

// mayHoldSecret matches options whose values can contain a credential, in addition to [option.Option.IsSecret].
var mayHoldSecret = regexp.MustCompile(`(_auth|_pass|passwd|passphrase|_pin|filekey|provider_options|^init_(connect|replica|slave))$`)

func takeSnapshot(ctx context.Context, c mysqlctl.Config) (snapshot, error) {
	options, err := mysqlctl.NextOptions(ctx, c)
	for name, value := range options {
		if option.New(name, value).IsSecret() || mayHoldSecret.MatchString(name) {
			options[name] = fmt.Sprintf("%s%x", hidden, sha256.Sum256([]byte(value)))
		}
	}
	return snapshot{Binary: describeBinary(c.Mysqld), Options: options}, err
}

func describeBinary(mysqld string) string {
	path, _ := exec.LookPath(mysqld) // Stat then fails too
	info, err := os.Stat(path)
	if err != nil {
		return "(missing)"
	}
	return fmt.Sprintf("(%d bytes, %s)", info.Size(), info.ModTime().UTC().Format(time.RFC3339))
}

// fingerprint changes whenever a snapshot may have changed. Unlike takeSnapshot, it starts no process.
func fingerprint(c mysqlctl.Config) string {
	ofData, _, _ := statefile.DataOptions.In(c.DataDir).Read() // takeSnapshot reports a damaged file
	return fmt.Sprint(describeBinary(c.Mysqld), c.SharedArgs(), ofData, optionfile.Digest(c.DefaultsFile))
}

// changedOptions returns the sorted names of the options that differ.
func changedOptions(old, next map[string]string) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(next))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return agree(name, old, next) })
}

// agree reports whether both maps have the named option, with values that mean the same.
func agree(name string, a, b map[string]string) bool {
	x, inA := a[name]
	y, inB := b[name]
	if x == "" || y == "" || strings.Contains(x, "/") { // paths are case-sensitive
		return inA && inB && x == y
	}
	return datadir.SameValue(expandSuffix(x), expandSuffix(y))
}

// expandSuffix converts a number such as 64M to its digits. value must not be empty.
func expandSuffix(value string) string {
	last := len(value) - 1
	power := strings.Index("KMGT", strings.ToUpper(value[last:])) + 1
	n, err := strconv.ParseUint(value[:last], 10, 64)
	if power == 0 || err != nil {
		return value
	}
	return strconv.FormatUint(n<<(10*power), 10)
}

func describeOption(name string, old, next map[string]string) api.Change {
	show := func(options map[string]string) string {
		switch value, named := options[name]; {
		case !named:
			return unset
		case strings.HasPrefix(value, hidden):
			return hidden
		case value == "":
			return `""`
		case len(value) > maxValue:
			return fmt.Sprintf("%.*s...", maxValue, value)
		default:
			return value
		}
	}
	return api.Change{Name: name, From: show(old), To: show(next)}
}
