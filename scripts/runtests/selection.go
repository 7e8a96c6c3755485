package main

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// shares is the number of parts into which the long tests are divided. With half as many, an unlucky one takes CI
// close to its limit of an hour.
const shares = 100

// selection says which of the declared runs are wanted.
type selection struct {
	tier     tier
	share    string // adds the share of the long tier that this text picks
	suite    string // replaces the tier
	server   string
	packages []string // ./DIR, or ./DIR/... for a whole tree
	short    bool     // runs each test without a server
	race     bool     // only the runs with the race detector
}

func (s selection) pick(all []run) (runs []run, err error) {
	for _, pattern := range s.packages {
		if !slices.ContainsFunc(all, func(r run) bool { return covers(pattern, r) }) {
			return nil, fmt.Errorf("%s has no tests: name a tree as ./DIR/... and a package as ./DIR", pattern)
		}
	}
	for _, r := range all {
		if !s.wants(r) {
			continue
		}
		if s.short {
			r.server, r.flags = noServer, append(slices.Clone(r.flags), "-test.short")
		}
		runs = append(runs, r)
	}
	if len(runs) == 0 {
		return nil, errors.New("no test is declared for that tier, suite and server")
	}
	return runs, nil
}

func covers(pattern string, r run) bool {
	tree, recursive := strings.CutSuffix(strings.TrimSuffix(pattern, "/"), "/...")
	return r.pkg == tree || recursive && strings.HasPrefix(r.pkg, tree+"/")
}

func (s selection) wants(r run) bool {
	switch {
	case len(s.packages) > 0 && !slices.ContainsFunc(s.packages, func(pattern string) bool { return covers(pattern, r) }):
		return false
	case s.server != "" && r.server != s.server, s.race && !r.race:
		return false
	case s.suite != "":
		return slices.Contains(r.suites, s.suite)
	}
	return r.tier <= s.tier || r.tier == tierLong && s.share != "" && inShare(s.share, r)
}

func inShare(share string, r run) bool {
	sum := sha256.Sum256([]byte(share + " " + r.key()))
	return binary.BigEndian.Uint64(sum[:])%shares == 0
}

func depsDir() string { return cmp.Or(os.Getenv("HA_DEPS_DIR"), ".deps") }

// program returns the path of a server. HA_MYSQLD replaces the selected one, or else the default one.
func (s selection) program(server string) string {
	own := os.Getenv("HA_MYSQLD")
	switch {
	case server == noServer:
		return ""
	case own != "" && server == cmp.Or(s.server, defaultServer):
		return own
	}
	return filepath.Join(depsDir(), servers[server])
}
