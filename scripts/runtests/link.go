package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// linkTests brings the test binaries of the packages, or of all if there are none, up to date. It returns their paths
// by package. Packages are named as ./DIR.
func linkTests(ctx context.Context, packages []string, race bool) (map[string]string, error) {
	list := exec.CommandContext(ctx, "go", "list", "-find", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}", "./...")
	list.Stderr = os.Stderr
	dirs, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	kind, cgo := "tests", "0"
	if race {
		kind, cgo = "race", "1"
	}

	// go test names a binary after the last element of its package, so namesakes need different directories.
	binaries, batches, namesakes := map[string]string{}, map[string][]string{}, map[string]int{}
	for dir := range strings.Lines(string(dirs)) {
		pkg := "." + strings.TrimPrefix(strings.TrimSpace(dir), root)
		name := path.Base(pkg)
		namesakes[name]++
		if packages == nil || slices.Contains(packages, pkg) {
			to := filepath.Join(root, ".cache", kind, strconv.Itoa(namesakes[name]))
			binaries[pkg], batches[to] = filepath.Join(to, name+".test"), append(batches[to], pkg)
		}
	}
	for _, pkg := range packages {
		if binaries[pkg] == "" {
			return nil, fmt.Errorf("package %s has no tests", pkg)
		}
	}
	for to, batch := range batches {
		args := []string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-race=" + strconv.FormatBool(race), "-o", to + "/"}
		link := exec.CommandContext(ctx, "go", append(args, batch...)...)
		link.Env, link.Stderr = append(os.Environ(), "CGO_ENABLED="+cgo), os.Stderr
		if err := link.Run(); err != nil {
			return nil, fmt.Errorf("go test -c: %w", err)
		}
	}
	return binaries, nil
}
