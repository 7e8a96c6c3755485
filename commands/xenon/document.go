package xenon

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"
)

// document is a configuration file that is being written, for people to read.
type document struct{ text strings.Builder }

func (d *document) String() string { return strings.TrimSpace(d.text.String()) + "\n" }

// table begins one, with its brackets.
func (d *document) table(name string) { fmt.Fprintf(&d.text, "\n%s\n", name) }

func (d *document) set(key string, value any, comment string) {
	if strings.Contains(key, ".") { // else it is a table
		key = strconv.Quote(key)
	}
	line := key + " = " + literal(value)
	if comment != "" {
		line += "    # " + comment
	}
	d.text.WriteString(line + "\n")
}

// literal is a value as TOML has it.
func literal(value any) string {
	var b bytes.Buffer
	if err := toml.NewEncoder(&b).Encode(map[string]any{"k": value}); err != nil {
		panic(err) // texts, numbers and lists of texts can be written
	}
	return strings.TrimSpace(strings.TrimPrefix(b.String(), "k = "))
}
