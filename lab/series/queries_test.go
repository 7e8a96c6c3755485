package series_test

import (
	"context"
	"errors"
	"flag"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

var restarts = flag.Int("restarts", 10, "how often replication is stopped and started while the queries run")

// versionWords are the parts of queries that depend on the server's version.
var versionWords = map[string]string{"d.showReplica()": "SHOW REPLICA STATUS", "d.source": "source", "d.replica": "replica"}

// statementEnd separates the statements of one round trip.
var statementEnd = regexp.MustCompile(`;\s+`)

// onlyImport is an importer that knows one package.
type onlyImport struct{ known *types.Package }

func (i onlyImport) Import(path string) (*types.Package, error) {
	if i.known == nil || i.known.Path() != path {
		return nil, errors.ErrUnsupported
	}
	return i.known, nil
}

// parseFlavor parses the packages flavor and flavor/mysql. It resolves only the import of the first by the
// second, because only the values of their own constants are needed.
func parseFlavor(t *testing.T) (all []*ast.File, info *types.Info) {
	t.Helper()
	fset := token.NewFileSet()
	info = &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	var previous *types.Package
	for _, dir := range []string{"mysqlctl/flavor", "mysqlctl/flavor/mysql"} {
		paths, err := filepath.Glob("../../" + dir + "/*.go")
		if err != nil || len(paths) == 0 {
			t.Fatalf("no files in %s: %v", dir, err)
		}
		var files []*ast.File
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(fset, path, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		}
		previous, _ = (&types.Config{Error: func(error) {}, Importer: onlyImport{previous}}).Check("ha/"+dir, fset, files, info)
		all = append(all, files...)
	}
	return all, info
}

// ownQueries returns the queries in the source of MySQL's flavor that read the server's state, so
// that a new one is covered without being listed. Parameters are replaced by 0.
func ownQueries(t *testing.T) []string {
	t.Helper()
	files, info := parseFlavor(t)
	var queries []string
	for _, file := range files {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n.(type) {
			case *ast.BasicLit, *ast.BinaryExpr:
			default:
				return true
			}
			before := len(queries)
			for _, q := range statementEnd.Split(textOf(n.(ast.Expr), info), -1) {
				if strings.HasPrefix(q, "SHOW REPLICA") || strings.HasPrefix(q, "SELECT ") && strings.Contains(q, "performance_schema.") {
					queries = append(queries, strings.ReplaceAll(q, "?", "0"))
				}
			}
			return len(queries) == before
		})
	}
	slices.Sort(queries)
	return slices.Compact(queries)
}

// textOf evaluates a concatenation of strings. What is known at run time only becomes 0.
func textOf(e ast.Expr, info *types.Info) string {
	if v := info.Types[e].Value; v != nil && v.Kind() == constant.String {
		return constant.StringVal(v)
	}
	switch e := e.(type) {
	case *ast.BasicLit:
		if e.Kind == token.STRING {
			return constant.StringVal(constant.MakeFromLiteral(e.Value, e.Kind, 0))
		}
	case *ast.BinaryExpr:
		if e.Op == token.ADD {
			return textOf(e.X, info) + textOf(e.Y, info)
		}
	}
	if word, ok := versionWords[types.ExprString(e)]; ok {
		return word
	}
	return "0"
}

// No query of ours crashes a server while replication starts and stops. MALLOC_PERTURB_ makes
// glibc overwrite freed memory, so that a use after free shows at once.
//
//ha:run mysql=long
func TestQueriesWhileReplicationRestarts(t *testing.T) {
	for _, series := range []string{"8.0", "8.4", "default"} {
		t.Run(series, func(t *testing.T) {
			if series != "default" {
				t.Setenv("HA_MYSQLD", mysqld(t, series))
			}
			mysqltest.Mysqld(t)
			t.Setenv("MALLOC_PERTURB_", "165")
			nodes := mysqltest.Start(t, 2)
			source, replica := mysqltest.Primary(t, 0, nodes...), nodes[1]
			replica.Exec("STOP REPLICA", "SET GLOBAL replica_parallel_workers = 16", "START REPLICA")

			ctx, stop := context.WithTimeout(t.Context(), time.Minute+time.Duration(*restarts)*3*time.Second)
			var running sync.WaitGroup
			defer func() { stop(); running.Wait() }()
			groups := queryGroups(ctx, t, replica)
			for _, group := range groups {
				running.Go(func() {
					for i := 0; ctx.Err() == nil; i++ {
						_, _ = replica.Root.ExecContext(ctx, group[i%len(group)]) // a crash fails the statements below
					}
				})
			}
			for i := range *restarts {
				if err := source.Insert(ctx, "row"); err != nil {
					t.Fatal(err)
				}
				threads := []string{" SQL_THREAD", ""}[i%2]
				if _, err := replica.Root.ExecContext(ctx, "STOP REPLICA"+threads); err != nil {
					t.Fatalf("stop %d: %v\n%s", i+1, err, replica.Log())
				}
				replica.Exec("START REPLICA" + threads)
			}
			stop()
			mysqltest.CaughtUp(t, source, replica)
		})
	}
}

// queryGroups divides our queries among sessions: one for those that read the applier's workers,
// one for the other replication tables, and one for the rest.
func queryGroups(ctx context.Context, t *testing.T, n *mysqltest.Node) [3][]string {
	t.Helper()
	var groups [3][]string
	for _, q := range ownQueries(t) {
		_, err := n.Root.ExecContext(ctx, q)
		replication := strings.Contains(q, "performance_schema.replication_") || strings.HasPrefix(q, "SHOW REPLICA")
		switch {
		case err != nil && replication:
			t.Errorf("cannot run %s: %v", q, err)
		case err != nil:
			t.Logf("left out, as it is completed at run time: %s", q)
		case strings.Contains(q, "_by_worker"):
			groups[0] = append(groups[0], q)
		case replication:
			groups[1] = append(groups[1], q)
		default:
			groups[2] = append(groups[2], q)
		}
	}
	for _, g := range groups {
		if len(g) < 3 {
			t.Fatalf("too few queries were found in the source: %q", groups)
		}
	}
	t.Logf("%d queries", len(groups[0])+len(groups[1])+len(groups[2]))
	return groups
}
