// This file explains values of the wrong type, and shows how to write them.

package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/BurntSushi/toml"
)

// wrongTypes returns a message for each value in a TOML text that has the wrong type for its key.
// A message quotes the value only if the key cannot hold a credential.
func wrongTypes(text string) []string {
	var file map[string]any
	if _, err := toml.Decode(text, &file); err != nil {
		return nil
	}
	at := positions(text)
	var found []string
	checkTypes(reflect.TypeFor[Config](), file, "", func(key, problem string) {
		line := key + " must be " + problem
		if where := at[key].String(); where != "" {
			line = where + ": " + line
		}
		found = append(found, line)
	})
	return found
}

func checkTypes(t reflect.Type, table map[string]any, prefix string, report func(key, problem string)) {
	types := map[string]reflect.Type{}
	for f := range t.Fields() {
		types[f.Tag.Get("toml")] = f.Type
	}
	for _, name := range slices.Sorted(maps.Keys(table)) {
		t, known := types[name]
		if !known || name == "-" || reflect.PointerTo(t).Implements(reflect.TypeFor[toml.Unmarshaler]()) {
			continue
		}
		key, value := prefix+name, table[name]
		switch {
		case t.Kind() == reflect.Struct:
			if inner, ok := value.(map[string]any); ok {
				checkTypes(t, inner, key+".", report)
			} else {
				report(key, "a table: write ["+key+"] on a line of its own, and its keys below")
			}
		case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Struct:
			tables, ok := listOf[map[string]any](value)
			if !ok {
				report(key, "a list of tables: write [["+key+"]] above each entry")
			}
			for _, inner := range tables {
				checkTypes(t.Elem(), inner, key+".", report)
			}
		default:
			if problem := wrongValue(t, name, value); problem != "" {
				report(key, problem)
			}
		}
	}
}

// wrongValue returns "" if value fits the type t. Otherwise it describes what kind of value is expected.
func wrongValue(t reflect.Type, name string, value any) string {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	text, isText := value.(string)
	number, isNumber := value.(int64)
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Duration]():
		if _, err := time.ParseDuration(text); err != nil && !isNumber {
			return fmt.Sprintf("a duration in quotes with the unit ms, s, m or h, not %v: for example %s = \"30s\"", value, name)
		}
	case kind == reflect.String && !isText:
		return fmt.Sprintf("a string: write %s = \"...\", in quotes", name)
	case kind == reflect.Bool:
		if _, ok := value.(bool); !ok {
			return "true or false, without quotes"
		}
	case kind == reflect.Slice:
		if _, ok := listOf[string](value); ok {
			break
		}
		example := `"...", "..."`
		if isText && name == "join" {
			example = `"` + strings.Join(strings.Fields(strings.ReplaceAll(text, ",", " ")), `", "`) + `"`
		}
		return fmt.Sprintf("a list of strings: write %s = [%s]", name, example)
	case kind == reflect.Int || kind == reflect.Uint32:
		if n, err := strconv.Atoi(strings.TrimSpace(text)); err == nil {
			return fmt.Sprintf("a number without quotes: write %s = %d", name, n)
		}
		if !isNumber {
			return "a whole number"
		}
		if kind == reflect.Uint32 && (number < 0 || t.OverflowUint(uint64(number))) {
			return "a number from 0 to 4294967295"
		}
	}
	return ""
}

// listOf returns the elements of a decoded TOML array if all of them are of type T.
func listOf[T any](value any) ([]T, bool) {
	if list, ok := value.([]T); ok {
		return list, true
	}
	elements, ok := value.([]any)
	var list []T
	for _, e := range elements {
		v, fits := e.(T)
		if !fits {
			return nil, false
		}
		list = append(list, v)
	}
	return list, ok
}
