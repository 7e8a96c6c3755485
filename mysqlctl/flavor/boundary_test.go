package flavor

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// flavorSQL matches SQL that belongs in this package: tables of performance_schema, version comments,
// GTID variables and functions, and the statements that control replication, writes and cloning.
var flavorSQL = regexp.MustCompile(`performance_schema\.\w|/\*!\d|(?i:@@global\.gtid_)|GTID_SUBSET|WAIT_FOR_EXECUTED|` +
	`^.(SHOW|START|STOP|RESET) (REPLICA|SLAVE)|^.CHANGE (MASTER|REPLICATION SOURCE)|^.CLONE [A-Z]|^.SET (PERSIST \w+ =|GLOBAL (super_read_only|rpl_semi_sync))`)

// errorConstant matches a number of three or more digits, or a name such as errLocked.
var errorConstant = regexp.MustCompile(`^(\d{3,}|err?[A-Z]\w*)$`)

// leaks returns the parts of a file that depend on the server's flavor.
func leaks(file *ast.File) map[token.Pos]string {
	found := make(map[token.Pos]string)
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BasicLit:
			if number, _ := strconv.Atoi(n.Value); number > 1000 && ClassifyNumber(number) != OtherError {
				found[n.Pos()] = "error number"
			} else if n.Kind == token.STRING && flavorSQL.MatchString(n.Value) {
				found[n.Pos()] = "SQL"
			}
		case *ast.BinaryExpr: // also catches the numbers that have no class yet
			if field, ok := n.X.(*ast.SelectorExpr); ok && field.Sel.Name == "Number" && errorConstant.MatchString(types.ExprString(n.Y)) {
				found[n.Pos()] = "error number"
			}
		case *ast.CallExpr:
			if strings.HasSuffix(strings.ToLower(types.ExprString(n.Fun)), "atleast") {
				found[n.Pos()] = "version comparison"
			}
		}
		return true
	})
	return found
}

// The product code of mysqlctl and tablecopy has no error numbers, version comparisons or flavor-specific SQL.
func TestNothingLeaksOutOfThisPackage(t *testing.T) {
	fset, files := token.NewFileSet(), 0
	check := func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{"flavor", "mysqltest", "testdata"}, entry.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files++
		for pos, what := range leaks(file) {
			t.Errorf("%s: %s outside package flavor", fset.Position(pos), what)
		}
		return nil
	}
	err := errors.Join(filepath.WalkDir("..", check), filepath.WalkDir("../../backup/tables/tablecopy", check))
	if err != nil || files < 50 {
		t.Fatalf("checked %d files: %v", files, err)
	}
}

func TestLeaksAreFound(t *testing.T) {
	for code, want := range map[string]int{
		`1290`:                       1,
		`e.Number == 1062`:           1,
		`flavor.AtLeast(v, 8, 0, 0)`: 1,
		`"SELECT 1 FROM performance_schema.threads"`: 1,
		`"STOP REPLICA"`: 1,
		`e.Number != 0`:  0,
		`4096`:           0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; var _ = "+code, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := leaks(file); len(got) != want {
			t.Errorf("%s: found %v, want %d findings", code, got, want)
		}
	}
}
