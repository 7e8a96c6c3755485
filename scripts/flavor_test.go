package scripts

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// knowsProducts lists the directories whose code may ask which product a server is.
var knowsProducts = []string{
	"mysqlctl/flavor/",
	"backup/engine/", // compares a copy tool's version output with the server's version
	"xtra/",          // the manifest omits the product of a MySQL backup
}

var (
	// productValue matches an expression that holds the product of a server, a cluster or a backup.
	productValue = regexp.MustCompile(`\.(Product(\(\))?|Flavor\.Name\(\))$`)
	// otherProduct matches an expression with which a product may be compared, to see whether two are of one kind.
	otherProduct = regexp.MustCompile(`\.(Product(\(\))?|Name\(\)|Server\(\))$`)
	// productName matches a literal that names a product. A plain "mysql" is also a schema, a user and a program.
	productName = regexp.MustCompile(`^.(MySQL|-?(?i:mariadb)).$`)
	// versionValue matches an expression that holds a version or a release series.
	versionValue = regexp.MustCompile(`(?i)(version|series\(\))\)*$`)
	// versionNumber matches a literal that begins with a version, such as "10." or "8.4".
	versionNumber = regexp.MustCompile(`^"\d+\.`)
	// stringTest matches a function that compares or searches strings.
	stringTest = regexp.MustCompile(`^(strings|bytes)\.(Contains|HasPrefix|HasSuffix|EqualFold|Index|Compare)$`)
)

// selectsProduct reports whether comparing a with b, in this order, decides by a product's name or version.
func selectsProduct(a, b ast.Expr) bool {
	x, y := types.ExprString(a), types.ExprString(b)
	return productName.MatchString(x) || productValue.MatchString(x) && !otherProduct.MatchString(y) ||
		versionValue.MatchString(x) && versionNumber.MatchString(y)
}

// checkFlavorNames returns a line for each decision that depends on a server's product name or version string.
func checkFlavorNames(s source) []string {
	var bad []string
	report := func(n ast.Node) {
		bad = append(bad, s.at(n)+": do not decide by the server's product or version: use Has, or add a method to flavor.Flavor")
	}
	compare := func(a, b ast.Expr) {
		if selectsProduct(a, b) || selectsProduct(b, a) {
			report(b)
		}
	}
	for _, product := range []string{"mysql", "mariadb"} {
		if spec := s.imports()[module+"/mysqlctl/flavor/"+product]; spec != nil {
			report(spec)
		}
	}
	ast.Inspect(s.file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			if n.Op.Precedence() == token.EQL.Precedence() {
				compare(n.X, n.Y)
			}
		case *ast.CallExpr:
			if len(n.Args) == 2 && stringTest.MatchString(types.ExprString(n.Fun)) {
				compare(n.Args[0], n.Args[1])
			}
		case *ast.IndexExpr:
			compare(n.X, n.Index)
		case *ast.KeyValueExpr:
			if productName.MatchString(types.ExprString(n.Key)) {
				report(n)
			}
		case *ast.SwitchStmt:
			for _, clause := range n.Body.List {
				if clause, ok := clause.(*ast.CaseClause); ok && n.Tag != nil {
					for _, value := range clause.List {
						compare(n.Tag, value)
					}
				}
			}
		}
		return true
	})
	return bad
}

// Outside the flavor packages, code asks what a server can do, and never which product it is.
func TestNoDecisionByFlavorName(t *testing.T) {
	for _, s := range parseAll(t) {
		exempt := slices.ContainsFunc(knowsProducts, func(dir string) bool { return strings.HasPrefix(s.path, dir) })
		if exempt || s.test() || isDriver(s.pkg()) || isTestHelper(s.pkg()) {
			continue
		}
		for _, bad := range checkFlavorNames(s) {
			t.Error(bad)
		}
	}
}

func TestCheckFlavorNames(t *testing.T) {
	for src, ok := range map[string]bool{
		`var _ = fl.Has(flavor.Clone)`:                            true,
		`var _ = fl.Product() + " has no CLONE"`:                  true,
		`var _ = f.Product == s.Flavor.Product`:                   true,
		`var _ = fl.Product() != m.Server()`:                      true,
		`var _ = schema == "mysql"`:                               true,
		`var _ = []string{"mysql", "mariadb"}`:                    true,
		`var _ = r.Version != ""`:                                 true,
		`var _ = fl.Product() == "MariaDB"`:                       false,
		`var _ = "MySQL" != name`:                                 false,
		`var _ = m.Product == ""`:                                 false,
		`var _ = e.Server == fl.Product()`:                        false,
		`var _ = dialects[s.Flavor.Product]`:                      false,
		`var _ = map[string]int{"MariaDB": 1}`:                    false,
		`var _ = strings.Contains(strings.ToLower(v), "mariadb")`: false,
		`var _ = strings.HasPrefix(st.Version, "10.")`:            false,
		`var _ = fl.Series() >= "11.4"`:                           false,
		`func f() { switch s.Flavor.Name() { case maria: } }`:     false,
		`import "ha/mysqlctl/flavor/mariadb"`:                     false,
	} {
		if bad := checkFlavorNames(parse(t, "agent/x.go", "package agent\n"+src)); (len(bad) == 0) != ok {
			t.Errorf("%s: want ok=%v, got %q", src, ok, bad)
		}
	}
}
