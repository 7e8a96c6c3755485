package mysqlctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"ha/internal/fsutil"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/option"
)

// A keyring component can be set up per instance, with these files in the data directory.
// CLONE does not copy them.
const (
	localManifest  = "mysqld.my"
	componentFiles = "component_keyring_*.cnf"
	// fileComponent is the configuration file of component_keyring_file, which contains only a path. The
	// configuration files of other keyring components may contain credentials.
	fileComponent = "component_keyring_file.cnf"
)

// defaultKeyrings are where the keyring_file plugin keeps its keys in packages and in tarballs.
var defaultKeyrings = []string{"/var/lib/mysql-keyring/keyring", "/usr/local/mysql/keyring/keyring"}

// KeyringKeys lists the ids of the keys in the server's keyring.
func (s *Cloner) KeyringKeys(ctx context.Context) (ids []string, err error) {
	return s.conn.flavor().KeyringKeys(ctx, s.conn.read)
}

// Keyring holds the options and files that give a temporary mysqld the live server's encryption keys.
// The zero value provides no keys.
type Keyring struct {
	// Options are added to the temporary server's command line.
	Options []string
	// Private means that the temporary server uses a copy of the keyring, so any keys it creates are discarded.
	Private bool

	live  *Server
	local map[string][]byte // keyring configuration files for the temporary server's data directory, by name
}

// SharedKeyring lets a temporary server use the live server's keyring directly. Use it for a clone that will replace
// the live data: CLONE encrypts the copy with a new key, which the live server must be able to find afterwards.
func SharedKeyring(live Config) (Keyring, error) {
	k := Keyring{live: New(live, nil), local: map[string][]byte{}}
	for _, path := range localKeyringFiles(live.DataDir) {
		text, err := os.ReadFile(path)
		if err != nil {
			return k, fmt.Errorf("keyring setup: %w", err)
		}
		k.local[filepath.Base(path)] = text
	}
	return k, nil
}

// CopyKeyring copies the live server's keyring file, if it has one, into the new directory dir. Two servers must not
// share the file. The keyring plugin rewrites it at each start, after which the live server cannot store keys. With
// the keyring component, each server would overwrite the keys that the other server has added.
func CopyKeyring(ctx context.Context, live Config, dir string) (Keyring, error) {
	k, err := SharedKeyring(live)
	if err != nil {
		return k, err
	}
	options, err := configured(ctx, live)
	if err == nil {
		err = errors.Join(k.copyPlugin(options, dir), k.copyComponents(ctx, options, dir))
	}
	if err != nil {
		return k, fmt.Errorf("copy the keyring for a temporary server: %w", err)
	}
	return k, nil
}

func (k *Keyring) copyPlugin(options option.Set, dir string) error {
	for _, plugin := range []string{"keyring_file", "keyring_encrypted_file"} {
		from := options.Text(plugin + "_data")
		for _, usual := range defaultKeyrings {
			if from == "" && strings.Contains(options.Text("early_plugin_load"), "keyring_file") && plugin == "keyring_file" && fsutil.Exists(usual) {
				from = usual
			}
		}
		if from == "" {
			continue
		}
		to, err := k.copyKeys(from, dir, plugin)
		if err != nil {
			return err
		}
		k.Options = append(k.Options, "--loose-"+plugin+"-data="+to)
	}
	return nil
}

// copyComponents points the keyring components' configuration at copies of their key files. A global
// configuration file is in the plugin directory, so the temporary server gets its own plugin directory,
// with symbolic links to the real plugins.
func (k *Keyring) copyComponents(ctx context.Context, options option.Set, dir string) (err error) {
	for name, text := range k.local {
		k.local[name], err = k.redirect(text, dir, name)
		if err != nil {
			return err
		}
	}
	plugins := options.Text("plugin_dir")
	if plugins == "" {
		plugins = k.live.Options.defaultPluginDir(ctx, options.Text("basedir"))
	}
	if global, _ := filepath.Glob(filepath.Join(plugins, componentFiles)); plugins == "" || len(global) == 0 {
		return nil
	}
	entries, err := os.ReadDir(plugins)
	if err != nil {
		return err
	}
	links := filepath.Join(dir, "plugin")
	if err := errors.Join(privateDir(dir), privateDir(links)); err != nil {
		return err
	}
	for _, e := range entries {
		from, to := filepath.Join(plugins, e.Name()), filepath.Join(links, e.Name())
		if ok, _ := filepath.Match(componentFiles, e.Name()); !ok {
			if err := os.Symlink(from, to); err != nil {
				return err
			}
			continue
		}
		text, err := os.ReadFile(from)
		if err == nil {
			text, err = k.redirect(text, dir, "global-"+e.Name())
		}
		if err == nil {
			err = replaceOwned(to, text)
		}
		if err != nil {
			return err
		}
	}
	k.Options = append(k.Options, "--plugin-dir="+links)
	return nil
}

// redirect points a component's configuration to a copy of its keyring file, if it names one.
func (k *Keyring) redirect(text []byte, dir, name string) ([]byte, error) {
	var config map[string]any
	_ = json.Unmarshal(text, &config) // mysqld reports a file that is not valid
	from, ok := config["path"].(string)
	if !ok {
		return text, nil
	}
	to, err := k.copyKeys(from, dir, name+".keys")
	if err != nil {
		return nil, err
	}
	config["path"] = to
	return json.Marshal(config)
}

func (k *Keyring) copyKeys(from, dir, name string) (to string, err error) {
	keys, err := os.ReadFile(k.live.Files.inDir(from))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if err := privateDir(dir); err != nil {
		return "", err
	}
	k.Private, to = true, filepath.Join(dir, name)
	return to, replaceOwned(to, keys)
}

func privateDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return ownLikeParent(dir)
}

// replaceOwned replaces the file at path, and gives the new file the same owner as its directory. It does not follow
// a symbolic link, because mysqld's user could have created one there.
func replaceOwned(path string, text []byte) error {
	if err := removeIfExists(path); err != nil {
		return err
	}
	err := binlog.WriteFile(path, os.O_EXCL, func(out io.Writer) error {
		_, err := out.Write(text)
		return err
	})
	if err != nil {
		return err
	}
	return ownLikeParent(path)
}

// ownLikeParent chowns path to the owner of its directory, which is mysqld's user.
func ownLikeParent(path string) error {
	var parent unix.Stat_t
	if err := unix.Stat(filepath.Dir(path), &parent); err != nil || int(parent.Uid) == os.Geteuid() {
		return err
	}
	return os.Lchown(path, int(parent.Uid), int(parent.Gid))
}

// Install writes the keyring manifest and configuration files into the temporary server's data directory.
func (k *Keyring) Install(dataDir string) error {
	for name, text := range k.local {
		if err := replaceOwned(filepath.Join(dataDir, name), text); err != nil {
			return fmt.Errorf("keyring setup: %w", err)
		}
	}
	return nil
}

// KeepKeyringSetup replaces the temporary keyring configuration in a backup with the live server's
// configuration files, except those that may contain secrets. A restore needs these files, because it
// begins with an empty data directory.
func KeepKeyringSetup(live Config, dataDir string) error {
	for _, path := range localKeyringFiles(dataDir) {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	k, err := SharedKeyring(live)
	if err != nil {
		return err
	}
	maps.DeleteFunc(k.local, func(name string, _ []byte) bool { return name != localManifest && name != fileComponent })
	return k.Install(dataDir)
}

func localKeyringFiles(dataDir string) []string {
	paths, _ := filepath.Glob(filepath.Join(dataDir, componentFiles))
	if manifest := filepath.Join(dataDir, localManifest); fsutil.MayExist(manifest) {
		paths = append(paths, manifest)
	}
	return paths
}

// defaultPluginDir returns the default plugin_dir of the mysqld binary, or "" if it prints none.
func (s *StartOptions) defaultPluginDir(ctx context.Context, basedir string) string {
	args := []string{"--no-defaults", "--verbose", "--help"}
	if basedir != "" {
		args = append(args, "--basedir="+basedir)
	}
	out, _ := exec.CommandContext(ctx, s.cfg.Mysqld, args...).Output()
	for line := range strings.Lines(string(out)) {
		if dir, ok := strings.CutPrefix(line, "plugin-dir "); ok {
			return strings.TrimSpace(dir)
		}
	}
	return ""
}
