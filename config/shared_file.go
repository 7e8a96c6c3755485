package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"

	"ha/internal/coded"
	"ha/mysqlctl/option"
)

// ReadSettings returns the keys of a file in the format of ha.toml as KEY=VALUE arguments for `ha config set`.
func ReadSettings(path string) ([]string, error) {
	var doc map[string]any
	_, err := toml.DecodeFile(path, &doc)
	if parse, ok := errors.AsType[toml.ParseError](err); ok { // its text may quote a credential
		return nil, coded.Usage("%s: line %d is not valid TOML", path, parse.Position.Line).WithHint("docs/reference/configuration.md has an example.")
	}
	if err != nil {
		return nil, coded.Usage("%s: %w", path, Cause(err))
	}
	return flatten("", doc), nil
}

func flatten(prefix string, table map[string]any) (args []string) {
	for _, name := range slices.Sorted(maps.Keys(table)) {
		key := prefix + name
		switch value := table[name].(type) {
		case map[string]any:
			args = append(args, flatten(key+".", value)...)
		case []any:
			args = append(args, flattenList(key, value)...)
		case float64: // Helm writes all numbers like this, and mysqld takes no exponent
			args = append(args, key+"="+strconv.FormatFloat(value, 'f', -1, 64))
		default:
			text := fmt.Sprint(value)
			if text == "" && prefix == OptionPrefix {
				text = EmptyValue
			}
			args = append(args, key+"="+text)
		}
	}
	return args
}

func flattenList(key string, list []any) []string {
	items := make([]string, len(list))
	for i, item := range list {
		items[i] = fmt.Sprint(item)
	}
	if key+"." != OptionPrefix {
		return []string{key + "=" + strings.Join(items, ",")}
	}
	for i, item := range items {
		o := option.Option(item)
		items[i] = OptionPrefix + o.Name() + "=" + cmp.Or(o.Value(), EmptyValue)
	}
	return items
}
