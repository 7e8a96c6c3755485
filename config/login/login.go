// Package login reads the MySQL account with which a command logs in for the operator. All commands accept the same files.
package login

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"ha/config"
	"ha/internal/coded"
)

// groups are those that the command-line clients read.
var groups = []string{"[client]", "[mysql]", "[client-server]", "[client-mariadb]", "[mariadb-client]"}

// Login is the content of an option file.
type Login struct {
	User, Password string
	// Options has all options of the clients' groups, such as host and database.
	Options map[string]string
}

// Read reads the file of --login. If that is empty, it reads ~/.my.cnf, which need not exist. The user is root unless
// the file names another.
func Read(file string) (Login, error) {
	named := file != ""
	if home, err := os.UserHomeDir(); !named && err == nil {
		file = filepath.Join(home, ".my.cnf")
	}
	text, err := os.ReadFile(file)
	if err != nil && (named || !errors.Is(err, fs.ErrNotExist)) {
		return Login{User: "root"}, coded.Usage("--login: %w", err).WithHint("Name a my.cnf with user and password below [client].")
	}
	o := config.ParseOptionFile(string(text), groups...)
	return Login{User: cmp.Or(o["user"], "root"), Password: o["password"], Options: o}, nil
}
