package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// goPackage is a part of what go list prints.
type goPackage struct {
	Name, ImportPath, Dir              string
	GoFiles, EmbedFiles                []string
	TestGoFiles, XTestGoFiles          []string
	TestEmbedFiles, XTestEmbedFiles    []string
	Imports, TestImports, XTestImports []string
	Module                             struct{ Dir string }
}

// module is the module in the current directory. Its packages are named as ./DIR.
type module struct {
	packages map[string]*goPackage
	byImport map[string]string
	tests    map[string]*testPackage
	runs     []run // of all packages, in order
}

func output(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", program, args[0], err)
	}
	return string(bytes.TrimSpace(out)), nil
}

func readModule(ctx context.Context) (*module, error) {
	list, err := output(ctx, "go", "list", "-json", "./...")
	if err != nil {
		return nil, err
	}
	m := &module{packages: map[string]*goPackage{}, byImport: map[string]string{}, tests: map[string]*testPackage{}}
	for decoder := json.NewDecoder(strings.NewReader(list)); decoder.More(); {
		p := new(goPackage)
		if err := decoder.Decode(p); err != nil {
			return nil, err
		}
		name := "." + filepath.ToSlash(strings.TrimPrefix(p.Dir, p.Module.Dir))
		m.packages[name], m.byImport[p.ImportPath] = p, name
		m.tests[name], err = readPackage(name, slices.Concat(p.TestGoFiles, p.XTestGoFiles))
		if err != nil {
			return nil, err
		}
		m.runs = append(m.runs, m.tests[name].runs...)
	}
	return m, nil
}

// compiledFiles returns the files of the module that go into a package's test binary, except its test files.
func (m *module) compiledFiles(pkg string) []string {
	p := m.packages[pkg]
	files := m.filesOf(slices.Concat([]string{p.ImportPath}, p.TestImports, p.XTestImports))
	for _, name := range slices.Concat(p.TestEmbedFiles, p.XTestEmbedFiles) {
		files = append(files, filepath.Join(pkg, name))
	}
	return files
}

// filesOf returns the files of the module that are compiled for these import paths.
func (m *module) filesOf(imports []string) (files []string) {
	seen := map[string]bool{}
	for imports = slices.Clone(imports); len(imports) > 0; imports = imports[1:] {
		dir, own := m.byImport[imports[0]]
		if !own || seen[dir] {
			continue
		}
		seen[dir] = true
		imported := m.packages[dir]
		imports = append(imports, imported.Imports...)
		for _, name := range slices.Concat(imported.GoFiles, imported.EmbedFiles) {
			files = append(files, filepath.Join(dir, name))
		}
	}
	return files
}
