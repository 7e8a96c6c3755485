package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"

	"github.com/BurntSushi/toml"

	"ha/internal/coded"
)

// Load reads a configuration file, and resolves relative paths against the file's directory. Every error
// has exit code 2 and names the file. An unknown key is an error that suggests the most similar known key.
func Load(path string) (Config, error) {
	c, err := LoadPartial(path)
	if err != nil {
		return Config{}, err
	}
	return c, nil
}

// LoadPartial is like Load, but on error it also returns the values that could be read.
func LoadPartial(path string) (Config, error) {
	var c Config
	text, err := os.ReadFile(path)
	if err != nil {
		e := coded.Usage("configuration %s: %w", path, Cause(err))
		if errors.Is(err, fs.ErrNotExist) {
			return c, e.WithHint("Give the path of an existing file with --config or HA_CONFIG; docs/reference/configuration.md shows one.")
		}
		return c, e.WithHint("Check its permissions: ls -l %s", path)
	}
	meta, err := toml.Decode(string(text), &c)
	if err != nil {
		if wrong := wrongTypes(string(text)); len(wrong) > 0 {
			return c, coded.Usage("configuration %s: %s", path, strings.Join(wrong, "; ")).
				WithHint("docs/reference/configuration.md shows every key with an example.")
		}
		if parse, ok := errors.AsType[toml.ParseError](err); ok {
			return c, coded.Usage("configuration %s is not valid TOML: %s",
				path, secretText.ReplaceAllString(strings.TrimSpace(parse.ErrorWithPosition()), "${1}...")).
				WithHint("docs/reference/configuration.md shows every key with an example.")
		}
		return c, coded.Usage("configuration %s: %w", path, err).
			WithHint("docs/reference/configuration.md shows every key with its type.")
	}
	c.resolve(filepath.Dir(path))
	if unknown := meta.Undecoded(); len(unknown) > 0 {
		return c, unknownKeys(path, unknown, positions(string(text)))
	}
	if info, err := os.Stat(path); err == nil && c.Secret != "" && exposed(path, info) {
		return c, coded.Usage("configuration %s contains the secret and is readable by all users of this host", path).
			WithHint("chmod 600 %s, or move the secret to a file of its own: secret_file = ...", path)
	}
	return c, nil
}

// secretText matches a secret or webhook URL, so that it can be hidden when a parse error quotes its line.
var secretText = regexp.MustCompile(`(\b(?:secret|webhook)\s*=\s*)\S.*`)

// resolve makes the file's relative paths absolute.
func (c *Config) resolve(dir string) {
	dir = absolute(dir)
	for _, p := range []*string{
		&c.SecretFile, &c.DataDir, &c.RuntimeDir, &c.MySQL.DataDir, &c.MySQL.Socket,
		&c.MySQL.PidFile, &c.MySQL.LogFile, &c.MySQL.DefaultsFile, &c.Archive.Dir, &c.HTTP.TokenFile, &c.HTTP.Certificate, &c.HTTP.Key,
		&c.Notify.WebhookFile, &c.Notify.HeadersFile, &c.Backup.To, &c.Backup.CredentialsFile, &c.Backup.IdentityFile,
	} {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(dir, *p)
		}
	}
	// Leave a mysqld name without a slash unchanged, because it is looked up in PATH later.
	if m := &c.MySQL.Mysqld; strings.Contains(*m, "/") && !filepath.IsAbs(*m) {
		*m = filepath.Join(dir, *m)
	}
}

func unknownKeys(path string, unknown []toml.Key, at map[string]position) error {
	known := configKeys(reflect.TypeFor[Config](), "")
	var lines []string
	for i, key := range unknown {
		// The decoder reports an unknown table and also each key in it. Report only the table.
		if i > 0 && strings.HasPrefix(key.String(), unknown[i-1].String()+".") {
			unknown[i] = unknown[i-1]
			continue
		}
		line := "unknown key " + key.String()
		if where := at[quotes.ReplaceAllString(key.String(), "")].String(); where != "" {
			line = where + ": " + line
		}
		if near := Nearest(key.String(), known); near != "" {
			line += " (did you mean " + near + "?)"
		}
		lines = append(lines, line)
	}
	return coded.Usage("configuration %s: %s", path, strings.Join(lines, "; ")).
		WithHint("Known keys: %s", strings.Join(known, ", "))
}

// configKeys lists the keys that a configuration file may have.
func configKeys(t reflect.Type, prefix string) []string {
	var keys []string
	for f := range t.Fields() {
		tag, _, _ := strings.Cut(f.Tag.Get("toml"), ",")
		switch {
		case tag == "-":
		case f.Type.Kind() == reflect.Struct:
			keys = append(keys, configKeys(f.Type, prefix+tag+".")...)
		case f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct:
			keys = append(keys, configKeys(f.Type.Elem(), prefix+tag+".")...)
		default:
			keys = append(keys, prefix+tag)
		}
	}
	return keys
}

// Nearest returns the candidate whose spelling is closest to word, or "" if none is similar.
func Nearest(word string, candidates []string) string {
	best, bestDistance := "", len(word)/3+1
	word = normalize(word)
	for _, c := range candidates {
		d := distance(word, normalize(c))
		// Also compare with the part of the key after the dot, so that "datadir" suggests mysql.data_dir.
		if _, key, ok := strings.CutLast(c, "."); ok && !strings.Contains(word, ".") {
			d = min(d, distance(word, normalize(key)))
		}
		if d < bestDistance || d == bestDistance && best == "" {
			best, bestDistance = c, d
		}
	}
	return best
}

// normalize removes the most common differences in spelling: case, dashes and underscores.
func normalize(s string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(s))
}

// distance returns the Levenshtein distance between a and b.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			next := diagonal
			if a[i] != b[j] {
				next = 1 + min(diagonal, row[j], row[j+1])
			}
			diagonal, row[j+1] = row[j+1], next
		}
	}
	return row[len(b)]
}

// Cause strips the path from a file error, for messages that already name the file.
func Cause(err error) error {
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		return p.Err
	}
	return err
}
