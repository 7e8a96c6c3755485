package config

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/BurntSushi/toml"
)

// setFromText parses the text of an environment variable into a field. Errors never quote the text, which may be a secret.
func setFromText(field reflect.Value, text string) error {
	var err error
	var expected string
	switch p := field.Addr().Interface().(type) {
	case *string:
		*p = text
	case *bool:
		expected = "true or false"
		*p, err = strconv.ParseBool(text)
	case *int:
		expected = "a whole number"
		*p, err = strconv.Atoi(text)
	case **int:
		*p = new(int)
		return setFromText(field.Elem(), text)
	case *uint32:
		expected = "a number from 0 to 4294967295"
		var n uint64
		n, err = strconv.ParseUint(text, 10, 32)
		*p = uint32(n)
	case *time.Duration:
		expected = "a duration with the unit ms, s, m or h, such as 30s"
		*p, err = time.ParseDuration(text)
	case *Variables:
		expected = `of the form max_connections = 500, event_scheduler = "ON"`
		if strings.HasPrefix(text, "{") || !strings.Contains(text, "\n") {
			*p, err = decodeValue[Variables]("{" + strings.Trim(text, "{}") + "}")
		} else {
			_, err = toml.Decode(text, p)
		}
	case *Hook:
		expected = `a shell command, or a list such as ["program", "argument"]`
		*p, err = decodeValue[Hook](text)
		if !strings.HasPrefix(text, "[") || err != nil && strings.HasPrefix(text, "[ ") { // "[ " is also the shell's test
			err = p.UnmarshalTOML(text)
		}
	default:
		if !reflect.TypeFor[[]string]().AssignableTo(field.Type()) {
			return fmt.Errorf("a value of type %s cannot be set from the environment", field.Type())
		}
		expected = `a list such as a,b or ["a", "b"]`
		var list []string
		list, err = parseList(text)
		field.Set(reflect.ValueOf(list))
	}
	if err != nil {
		return errors.New("must be " + expected)
	}
	return nil
}

var (
	tomlArray  = regexp.MustCompile(`^\[\s*["'\]]`) // but not an IPv6 address
	nextOption = regexp.MustCompile(`[,\s]+--`)
)

// parseList reads a TOML array, or items separated by commas or white space. A list of options is split
// only before "--", because their values can contain commas.
func parseList(text string) ([]string, error) {
	switch {
	case tomlArray.MatchString(text):
		return decodeValue[[]string](text)
	case strings.HasPrefix(text, "--"):
		return strings.Split(nextOption.ReplaceAllString(text, "\x00--"), "\x00"), nil
	}
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }), nil
}

// decodeValue parses one TOML value.
func decodeValue[T any](text string) (T, error) {
	var doc struct{ Value T }
	_, err := toml.Decode("Value = "+text, &doc)
	return doc.Value, err
}
