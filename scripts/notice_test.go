package scripts

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "rewrite NOTICE if it differs")

// licences tells them by what only they say.
var licences = []struct{ text, name string }{
	{"Mozilla Public License", "MPL-2.0"},
	{"Apache License", "Apache-2.0"},
	{"Permission is hereby granted, free of charge", "MIT"},
	{"Neither the name", "BSD-3-Clause"},
	{"Redistribution and use in source and binary forms", "BSD-2-Clause"},
}

// NOTICE names what is linked into the binary, and under which licence.
func TestNotice(t *testing.T) {
	t.Chdir("..")
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	b.WriteString("The ha binary contains these libraries. go test ./scripts -rewrite makes this list.\n\n")
	seen := map[string]bool{}
	modules := strings.Split(string(out), "\n")
	slices.Sort(modules)
	for _, line := range slices.Compact(modules) {
		path, dir, ok := strings.Cut(strings.TrimSpace(line), " ")
		if !ok || seen[path] {
			continue
		}
		seen[path] = true
		licence := licenceIn(dir)
		if licence == "" {
			t.Errorf("the licence of %s is not known", path)
		}
		fmt.Fprintf(&b, "%-50s %s\n", path, licence)
	}
	have, err := os.ReadFile("NOTICE")
	switch {
	case err == nil && string(have) == b.String():
	case !*rewrite:
		t.Errorf("NOTICE is out of date: go test ./scripts -rewrite")
	default:
		if err := os.WriteFile("NOTICE", []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func licenceIn(dir string) string {
	files, _ := filepath.Glob(filepath.Join(dir, "LICEN[SC]E*"))
	more, _ := filepath.Glob(filepath.Join(dir, "COPYING*"))
	for _, file := range append(files, more...) {
		text, err := os.ReadFile(file)
		for _, l := range licences {
			if err == nil && strings.Contains(string(text), l.text) {
				return l.name
			}
		}
	}
	return ""
}
