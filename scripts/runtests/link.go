package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
)

// binaryKey identifies a test binary.
type binaryKey struct {
	pkg  string
	race bool
}

// link brings the test binaries of the runs up to date, and returns their paths.
func (m *module) link(ctx context.Context, runs []run) (map[binaryKey]string, error) {
	wanted := map[binaryKey]bool{}
	for _, r := range runs {
		wanted[binaryKey{r.pkg, r.race}] = true
	}
	binaries := map[binaryKey]string{}
	for _, race := range []bool{false, true} {
		// go test names a binary after the last element of its package, so namesakes need different directories.
		batches, namesakes := map[string][]string{}, map[string]int{}
		for _, pkg := range slices.Sorted(maps.Keys(m.packages)) {
			name := path.Base(m.packages[pkg].ImportPath)
			namesakes[name]++
			if key := (binaryKey{pkg, race}); wanted[key] {
				to := filepath.Join(m.packages[pkg].Module.Dir, ".cache", "tests", fmt.Sprintf("%d-race=%t", namesakes[name], race))
				binaries[key], batches[to] = filepath.Join(to, name+".test"), append(batches[to], pkg)
			}
		}
		for to, batch := range batches {
			if err := linkInto(ctx, to, batch, race); err != nil {
				return nil, err
			}
		}
	}
	return binaries, nil
}

func linkInto(ctx context.Context, dir string, packages []string, race bool) error {
	args := []string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-race=" + strconv.FormatBool(race), "-o", dir + "/"}
	link := exec.CommandContext(ctx, "go", append(args, packages...)...)
	link.Stderr = os.Stderr
	if race {
		link.Env = append(os.Environ(), "CGO_ENABLED=1")
	}
	if err := link.Run(); err != nil {
		return fmt.Errorf("go test -c: %w", err)
	}
	return nil
}
