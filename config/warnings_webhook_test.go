package config

import (
	"io/fs"
	"testing"
)

// Anyone who can read a webhook's URL can post to it.
func TestReadableWebhookWarning(t *testing.T) {
	for mode, want := range map[fs.FileMode]int{0o600: 0, 0o640: 0, 0o644: 1} {
		path := writeFile(t, "ha.toml", "[notify]\nwebhook = \"https://chat.example.com/hooks/abc\"\n", mode)
		if d := Warnings(path); len(d) != want {
			t.Errorf("%v: %+v", mode, d)
		}
	}
}
