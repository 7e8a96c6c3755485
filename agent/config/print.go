package config

import (
	"io"
	"regexp"
	"slices"

	"github.com/BurntSushi/toml"
)

// credentialOption matches an option of mysqld whose value is a credential.
var credentialOption = regexp.MustCompile(`(?is)^([^=]*(?:password|pwd|secret|token|secret[-_]key)=).+`)

// Print writes the configuration as TOML. The secret, the webhook's URL and credentials among
// mysqld's options are replaced by a placeholder.
func (c Config) Print(w io.Writer) error {
	for _, credential := range []*string{&c.Secret, &c.Notify.Webhook} {
		if *credential != "" {
			*credential = "(hidden)"
		}
	}
	c.MySQL.Options = slices.Clone(c.MySQL.Options)
	for i, option := range c.MySQL.Options {
		c.MySQL.Options[i] = credentialOption.ReplaceAllString(option, "${1}(hidden)")
	}
	e := toml.NewEncoder(w)
	e.Indent = ""
	return e.Encode(c)
}
