package config

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Values that the first release accepted still load, with a warning that gives their position.
func TestWarnings(t *testing.T) {
	for _, tt := range []struct {
		text string
		want []string
	}{
		{"[mysql]\nstart_timeout = \"5m\"\nuser = \"root\"\n[hooks]\ntimeout = \"20s\"\n", nil},
		{"# a comment\n[mysql]\n  start_timeout = 5\n", []string{"line 3, column 3: mysql.start_timeout has no unit, and is read as 5s"}},
		{"mysql.start_timeout = 600\n", []string{"line 1, column 1: mysql.start_timeout has no unit, and is read as 10m0s"}},
		{"[hooks]\ntimeout = \"0\"\n", []string{"line 2, column 1: hooks.timeout is 0, and the default is used"}},
		{"[mysql]\nuser = \"no-such-user\"\n", []string{"line 2, column 1: mysql.user names no-such-user, a user that does not exist on this host: mysqld would not start"}},
		{"zone = \"\"\"\n[mysql]\nuser = 1\n\"\"\"\n[mysql]\ndata_dir = \"~/mysql\"\n",
			[]string{"line 6, column 1: mysql.data_dir begins with ~, which only a shell expands: here it is a literal directory name"}},
	} {
		path := filepath.Join(t.TempDir(), "ha.toml")
		if err := os.WriteFile(path, []byte(tt.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(path); err != nil {
			t.Errorf("%q is refused: %v", tt.text, err)
		}
		var got []string
		for _, d := range Warnings(path) {
			got = append(got, d.Where+": "+d.Text)
			if d.Do == "" {
				t.Errorf("%q: no advice", d.Text)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%q: %q, want %q", tt.text, got, tt.want)
		}
	}
}
