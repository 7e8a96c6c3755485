package sim

import (
	"errors"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Without this test, a patch that no longer matches or compiles would be noticed only in the next long run.
func TestMutantsFit(t *testing.T) {
	fset := token.NewFileSet()
	imports := importer.ForCompiler(fset, "gc", exportData(t, ".."))
	original := declarations(t, fset, "..")
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			changed := patched(t, m)
			var files []*ast.File
			for name, file := range original {
				if text, ok := changed[name]; ok {
					file = parseGo(t, fset, name, text)
				}
				files = append(files, file)
			}
			config := types.Config{Importer: imports, Error: func(err error) {
				// The other files have errors because their function bodies were removed.
				if e, ok := errors.AsType[types.Error](err); ok && changed[fset.Position(e.Pos).Filename] != "" {
					t.Error(err)
				}
			}}
			_, _ = config.Check("ha/raftfsm", fset, files, nil)
		})
	}
}

// exportData opens the compiled dependencies of the package in dir.
func exportData(t *testing.T, dir string) importer.Lookup {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", dir).Output()
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for line := range strings.SplitSeq(string(out), "\n") {
		path, file, _ := strings.Cut(line, " ")
		files[path] = file
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(files[path]) }
}

// declarations returns a package's files by name. It removes the function bodies, which makes type checking fast.
func declarations(t *testing.T, fset *token.FileSet, dir string) map[string]*ast.File {
	t.Helper()
	pkg, err := build.ImportDir(dir, 0)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]*ast.File{}
	for _, name := range pkg.GoFiles {
		files[name] = parseGo(t, fset, filepath.Join(dir, name), nil)
		for _, decl := range files[name].Decls {
			if f, ok := decl.(*ast.FuncDecl); ok {
				f.Body = nil
			}
		}
	}
	return files
}

func parseGo(t *testing.T, fset *token.FileSet, name string, src any) *ast.File {
	t.Helper()
	file, err := parser.ParseFile(fset, name, src, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return file
}
