package scripts

import (
	"go/parser"
	"go/token"
	"path"
	"testing"
)

// Every package has exactly one package comment. The linter accepts several, which go doc would concatenate: that
// happens when no blank line follows a file's first comment.
func TestPackageComments(t *testing.T) {
	commented := map[string][]string{} // directory → files with a package comment
	for _, s := range parseAll(t) {
		file, err := parser.ParseFile(token.NewFileSet(), s.path, nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		dir := path.Dir(s.path)
		files := commented[dir]
		if file.Doc.Text() != "" {
			files = append(files, path.Base(s.path))
		}
		commented[dir] = files
	}
	for dir, files := range commented {
		if len(files) != 1 {
			t.Errorf("%s has %d package comments, want 1: %v", dir, len(files), files)
		}
	}
}
