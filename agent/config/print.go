package config

import (
	"io"

	"github.com/BurntSushi/toml"
)

// Print writes the configuration as TOML. The secret and the webhook's URL are replaced by a placeholder.
func (c Config) Print(w io.Writer) error {
	for _, credential := range []*string{&c.Secret, &c.Notify.Webhook} {
		if *credential != "" {
			*credential = "(hidden)"
		}
	}
	e := toml.NewEncoder(w)
	e.Indent = ""
	return e.Encode(c)
}
