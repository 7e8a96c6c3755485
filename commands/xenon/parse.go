// Package xenon reads a configuration of Xenon, the manager that many come from, and says what
// it is for ha. It neither reads nor writes files.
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

	"ha/coded"
)

// File is a configuration as it was written.
type File struct {
	entries []entry // of keys that are there twice the last, as Xenon takes them
	twice   []entry // the others
}

// entry is one key with its value.
type entry struct {
	key   string // section.name, as Xenon spells it
	value string // of a text what is between its quotation marks; empty for null
	where string // line and column
}

// Parse reads the text of a xenon.json, with all that people and editors do to such files:
// byte-order marks, UTF-16, comments, commas at the end. No error shows a value.
func Parse(text []byte) (*File, error) {
	text, err := inUTF8(text)
	if err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, coded.Usage("is empty").WithHint("Xenon is started with its file: xenon -c FILE.")
	}
	root, err := hujson.Parse(text)
	if err != nil {
		return nil, coded.Usage("is not valid JSON: %s", why(err)).
			WithHint(`Texts stand in "quotation marks", with \\ for a backslash, and pairs have a comma between them.`)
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
				f.add(entry{spelled(section, nameOf(n)), valueOf(n.Value), position(text, n.Value.StartOffset)})
			}
		case m.Value.Value.Kind() != 'n' && slices.Contains(sectionNames, section):
			return nil, coded.Usage("%s: %s is no group of keys", position(text, m.Value.StartOffset), section).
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
	return coded.Usage("is no configuration of Xenon").WithHint("That has %s; `xenon -c FILE` names it.", strings.Join(sectionNames, ", "))
}

// why is the parser's reason, without the value that it shows: that may be a password.
func why(err error) string {
	reason, _, value := strings.Cut(strings.TrimPrefix(err.Error(), "hujson: "), "invalid literal:")
	if value {
		reason += "a value that JSON does not have"
	}
	return reason
}

// inUTF8 turns what Windows saves into plain text.
func inUTF8(text []byte) ([]byte, error) {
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
			return nil, coded.Usage("%s: a letter is not in UTF-8", position(text, i)).WithHint("Save the file in UTF-8.")
		}
		i += size
	}
	return text, nil
}

// position is that of a byte, for people.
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
		f.twice = append(f.twice, f.entries[i])
		f.entries = slices.Delete(f.entries, i, i+1)
	}
	f.entries = append(f.entries, e)
}

// get gives the entry of a key, and whether it says anything.
func (f *File) get(key string) (entry, bool) {
	i := slices.IndexFunc(f.entries, func(e entry) bool { return e.key == key })
	if i < 0 {
		return entry{key: key}, false
	}
	return f.entries[i], strings.TrimSpace(f.entries[i].value) != ""
}

// text is a key's value without the spaces around it.
func (f *File) text(key string) string {
	e, _ := f.get(key)
	return strings.TrimSpace(e.value)
}

// DefaultsFile is the my.cnf that Xenon starts mysqld with; empty if none is named.
func (f *File) DefaultsFile() string { return f.text("mysql.defaults-file") }
