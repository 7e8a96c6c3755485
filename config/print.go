package config

import (
	"io"
	"slices"
	"strings"

	"ha/mysqlctl/option"

	"github.com/BurntSushi/toml"
)

// Print writes the configuration as TOML. The secret, the webhook's URL and credentials among
// mysqld's options are replaced by a placeholder.
func (c Config) Print(w io.Writer) error {
	for _, credential := range []*string{&c.Secret, &c.Notify.Webhook} {
		if *credential != "" {
			*credential = "(hidden)"
		}
	}
	c.MySQL.Options = slices.Clone(c.MySQL.Options)
	for i, arg := range c.MySQL.Options {
		if name, _, _ := strings.Cut(arg, "="); option.Option(arg).IsSecret() {
			c.MySQL.Options[i] = name + "=(hidden)"
		}
	}
	e := toml.NewEncoder(w)
	e.Indent = ""
	return e.Encode(c)
}
