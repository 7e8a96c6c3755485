// This file escapes control sequences in all output, so that text from other hosts cannot affect the terminal.

package commands

import (
	"bytes"
	"fmt"
	"io"
	"reflect"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A screen wraps stdout or stderr and escapes control sequences. Text from other hosts, hooks,
// mysqld's log and SQL could otherwise move the cursor, rename the window or inject input.
// To print its own control sequences, the program bypasses the screen with [raw].
type screen struct {
	to   io.Writer
	rest []byte // an incomplete UTF-8 character from the last write
}

// eraseLine clears the terminal's current line before a progress update. It is the only control
// sequence that a screen does not escape, because it is as harmless as a newline.
const eraseLine = "\r\x1b[K"

func (s *screen) Write(p []byte) (int, error) {
	if rest, ok := bytes.CutPrefix(p, []byte(eraseLine)); ok {
		if _, err := io.WriteString(s.to, eraseLine); err != nil {
			return 0, err
		}
		n, err := s.Write(rest)
		return len(eraseLine) + n, err
	}
	text := append(s.rest, p...)
	whole := len(text)
	for i := 1; i < utf8.UTFMax && i <= len(text); i++ {
		if b := text[len(text)-i]; utf8.RuneStart(b) {
			if !utf8.FullRune(text[len(text)-i:]) {
				whole = len(text) - i
			}
			break
		}
	}
	s.rest = append([]byte(nil), text[whole:]...)
	if _, err := io.WriteString(s.to, clean(string(text[:whole]))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// raw returns the writer that a screen wraps, so that colours and JSON can be written without escaping.
func raw(w io.Writer) io.Writer {
	if s, ok := w.(*screen); ok {
		return s.to
	}
	return w
}

// clean escapes control and bidirectional formatting characters as in a Go string literal.
// Newlines and tabs are kept.
func clean(s string) string {
	if !strings.ContainsFunc(s, dangerous) && utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	s = strings.ReplaceAll(s, "\r\n", "\n")
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case !dangerous(r):
			b.WriteString(s[:size])
		case r < 0x80:
			fmt.Fprintf(&b, `\x%02x`, r)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
		s = s[size:]
	}
	return b.String()
}

func dangerous(r rune) bool {
	return r != '\n' && r != '\t' && unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)
}

// cleaned returns a copy of doc with the control characters in all its strings escaped, so that
// the caller can add colours and write the result to the terminal directly.
func cleaned[T any](doc T) T {
	out := reflect.New(reflect.TypeFor[T]()).Elem()
	cleanInto(out, reflect.ValueOf(&doc).Elem())
	return out.Interface().(T) // out was created with type T
}

func cleanInto(to, from reflect.Value) {
	to.Set(from) // copy the whole value first, including fields that the code below does not visit
	switch from.Kind() {
	case reflect.String:
		to.SetString(clean(from.String()))
	case reflect.Pointer:
		if !from.IsNil() {
			to.Set(reflect.New(from.Type().Elem()))
			cleanInto(to.Elem(), from.Elem())
		}
	case reflect.Slice:
		if !from.IsNil() {
			to.Set(reflect.MakeSlice(from.Type(), from.Len(), from.Len()))
			for i := range from.Len() {
				cleanInto(to.Index(i), from.Index(i))
			}
		}
	case reflect.Map:
		if !from.IsNil() {
			to.Set(reflect.MakeMap(from.Type()))
			for key, value := range from.Seq2() {
				k, v := reflect.New(key.Type()).Elem(), reflect.New(value.Type()).Elem()
				cleanInto(k, key)
				cleanInto(v, value)
				to.SetMapIndex(k, v)
			}
		}
	case reflect.Struct:
		for i := range from.NumField() {
			if to.Field(i).CanSet() {
				cleanInto(to.Field(i), from.Field(i))
			}
		}
	}
}
