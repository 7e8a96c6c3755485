// Package mycnf has the option file of the clusters in tests and benchmarks. `ha setup` makes mysqld read the
// distribution's my.cnf, so they do too. Start at [Write].
package mycnf

import (
	_ "embed"
	"os"
	"path/filepath"
)

// Text is the content of the file.
//
//go:embed my.cnf
var Text string

// Write creates the file in dir, followed by more lines for the [mysqld] group, and returns its path.
func Write(dir, more string) (string, error) {
	path := filepath.Join(dir, "distribution.cnf")
	return path, os.WriteFile(path, []byte(Text+"\n[mysqld]\n"+more+"\n"), 0o644)
}
