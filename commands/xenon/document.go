package xenon

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"
)

// document builds a human-readable TOML file.
type document struct{ text strings.Builder }

func (d *document) String() string { return strings.TrimSpace(d.text.String()) + "\n" }

// table writes the header of a TOML table. name includes the brackets, as in "[mysql]".
func (d *document) table(name string) { fmt.Fprintf(&d.text, "\n%s\n", name) }

func (d *document) set(key string, value any, comment string) {
	if strings.Contains(key, ".") { // unquoted, a dotted key would be a table
		key = strconv.Quote(key)
	}
	line := key + " = " + literal(value)
	if comment != "" {
		line += "    # " + comment
	}
	d.text.WriteString(line + "\n")
}

// literal formats a value as TOML.
func literal(value any) string {
	var b bytes.Buffer
	if err := toml.NewEncoder(&b).Encode(map[string]any{"k": value}); err != nil {
		panic(err) // strings, numbers and lists of strings always encode
	}
	return strings.TrimSpace(strings.TrimPrefix(b.String(), "k = "))
}
