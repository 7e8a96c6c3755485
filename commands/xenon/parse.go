// Package xenon translates a configuration of Xenon, another MySQL HA manager, into one for ha. It neither reads nor
// writes files. It is used by `ha config import`. Start at translate.go.
package xenon

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/tailscale/hujson"

	"ha/internal/coded"
)

// File is a parsed xenon.json.
type File struct {
	entries    []entry // of a key that appears twice, only the last entry is kept, as Xenon does
	overridden []entry // the earlier entries of keys that appear more than once
}

// entry is one key of a xenon.json, with its value.
type entry struct {
	key   string // section.name, as Xenon spells it
	value string // unquoted; empty for null
	where string // line and column
}

// Parse parses a xenon.json. It tolerates byte-order marks, UTF-16, comments and trailing
// commas. Its errors never quote a value from the file, which could be a password.
func Parse(text []byte) (*File, error) {
	text, err := toUTF8(text)
	if err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, coded.Usage("is empty").WithHint("Use the file that Xenon is started with: xenon -c FILE.")
	}
	root, err := hujson.Parse(text)
	if err != nil {
		return nil, coded.Usage("is not valid JSON: %s", redactError(err)).
			WithHint(`Put strings in "quotation marks", write \\ for a backslash, and separate pairs with commas.`)
	}
	f := &File{}
	sections, ok := root.Value.(*hujson.Object)
	if !ok {
		return nil, notXenon()
	}
	known := false
	for _, m := range sections.Members {
		section := strings.ToLower(nameOf(m))
		known = known || slices.Contains(sectionNames, section)
		names, ok := m.Value.Value.(*hujson.Object)
		switch {
		case ok:
			for _, n := range names.Members {
				f.add(entry{canonicalKey(section, nameOf(n)), valueOf(n.Value), position(text, n.Value.StartOffset)})
			}
		case m.Value.Value.Kind() != 'n' && slices.Contains(sectionNames, section):
			return nil, coded.Usage("%s: %s is not a JSON object", position(text, m.Value.StartOffset), section).
				WithHint(`It looks like this: "%s": { "KEY": "VALUE" }`, section)
		case m.Value.Value.Kind() != 'n':
			f.add(entry{section, "", position(text, m.Value.StartOffset)})
		}
	}
	if !known {
		return nil, notXenon()
	}
	return f, nil
}

func notXenon() error {
	return coded.Usage("is not a Xenon configuration").
		WithHint("Use the file from `xenon -c FILE`, which has the sections %s.", strings.Join(sectionNames, ", "))
}

// redactError returns the parser's message without the value that it quotes, which may be a password.
func redactError(err error) string {
	reason, _, value := strings.Cut(strings.TrimPrefix(err.Error(), "hujson: "), "invalid literal:")
	if value {
		reason += "invalid JSON value"
	}
	return reason
}

// toUTF8 decodes UTF-16, strips a byte-order mark, and rejects invalid UTF-8.
func toUTF8(text []byte) ([]byte, error) {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(text, []byte{0xFF, 0xFE}):
		order = binary.LittleEndian
	case bytes.HasPrefix(text, []byte{0xFE, 0xFF}):
		order = binary.BigEndian
	}
	if order != nil {
		units := make([]uint16, 0, len(text)/2)
		for i := 2; i+1 < len(text); i += 2 {
			units = append(units, order.Uint16(text[i:]))
		}
		return []byte(string(utf16.Decode(units))), nil
	}
	text = bytes.TrimPrefix(text, []byte("\uFEFF"))
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && size == 1 {
			return nil, coded.Usage("%s: invalid UTF-8", position(text, i)).WithHint("Save the file in UTF-8.")
		}
		i += size
	}
	return text, nil
}

// position formats a byte offset as line and column.
func position(text []byte, offset int) string {
	before := text[:min(offset, len(text))]
	line := bytes.LastIndexByte(before, '\n') + 1
	return fmt.Sprintf("line %d, column %d", bytes.Count(before, []byte("\n"))+1, utf8.RuneCount(before[line:])+1)
}

func nameOf(m hujson.ObjectMember) string { return strings.TrimSpace(valueOf(m.Name)) }

func valueOf(v hujson.Value) string {
	switch l, ok := v.Value.(hujson.Literal); {
	case !ok || l.Kind() == 'n':
		return ""
	case l.Kind() == '"':
		return l.String()
	default:
		return string(l)
	}
}

func (f *File) add(e entry) {
	if i := slices.IndexFunc(f.entries, func(x entry) bool { return x.key == e.key }); i >= 0 {
		f.overridden = append(f.overridden, f.entries[i])
		f.entries = slices.Delete(f.entries, i, i+1)
	}
	f.entries = append(f.entries, e)
}

// get returns the entry for key and reports whether its value is not blank.
func (f *File) get(key string) (entry, bool) {
	i := slices.IndexFunc(f.entries, func(e entry) bool { return e.key == key })
	if i < 0 {
		return entry{key: key}, false
	}
	return f.entries[i], strings.TrimSpace(f.entries[i].value) != ""
}

// text returns a key's value without surrounding spaces.
func (f *File) text(key string) string {
	e, _ := f.get(key)
	return strings.TrimSpace(e.value)
}

// DefaultsFile returns the my.cnf that Xenon starts mysqld with, or "".
func (f *File) DefaultsFile() string { return f.text("mysql.defaults-file") }
