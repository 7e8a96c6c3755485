// This file reads the comments in which tests declare their servers and their tiers. CONTRIBUTING.md describes them.

package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// tier says how often a test runs. Each includes those before it, except manual, which is never selected.
type tier int

const (
	tierTest    tier = iota // make test
	tierCI                  // every run of CI
	tierLong                // a share of them in each run of CI
	tierRelease             // make release-check
	tierManual
)

var tierNames = []string{"test", "ci", "long", "release", "manual"}

const (
	noServer      = "none"
	defaultServer = "mysql"
)

// servers has the program of each server, below HA_DEPS_DIR.
var servers = map[string]string{
	noServer:       "",
	defaultServer:  "mysql-8.4/bin/mysqld",
	"mysql-8.0":    "mysql-8.0/bin/mysqld",
	"mysql-9":      "mysql/bin/mysqld",
	"mariadb":      "mariadb/bin/mariadbd",
	"mariadb-11.8": "mariadb-11.8/bin/mariadbd",
}

// run is one test on one server, with one set of arguments.
type run struct {
	pkg, file, test string
	server          string
	tier            tier

	alone, idle, disk, race bool
	suites                  []string
	needs                   []string // the arguments of scripts/deps.sh
	env, flags              []string
}

// variant names what distinguishes the runs of one test.
func (r run) variant() string {
	words := slices.Concat([]string{r.server}, r.env, r.flags)
	if r.race {
		words = append(words, "race")
	}
	return strings.Join(words, " ")
}

func (r run) key() string { return r.pkg + " " + r.test + " " + r.variant() }

func (r run) inLab() bool { return r.pkg == "./lab" || strings.HasPrefix(r.pkg, "./lab/") }

var variableName = regexp.MustCompile(`^[A-Z_]+$`)

// parseDeclaration returns a run for each server in a line, without the names of the test.
func parseDeclaration(line string) (runs []run, err error) {
	var shared run
	for word := range strings.FieldsSeq(line) {
		name, value, _ := strings.Cut(word, "=")
		_, isServer := servers[name]
		switch {
		case isServer && slices.Contains(tierNames, value):
			runs = append(runs, run{server: name, tier: tier(slices.Index(tierNames, value))})
		case word == "alone":
			shared.alone = true
		case word == "idle":
			shared.idle = true
		case word == "disk":
			shared.disk = true
		case word == "race":
			shared.race = true
		case name == "suite":
			shared.suites = strings.Split(value, ",")
		case name == "needs":
			shared.needs = strings.Split(value, ",")
		case word[0] == '-':
			shared.flags = append(shared.flags, word)
		case variableName.MatchString(name):
			shared.env = append(shared.env, word)
		default:
			return nil, fmt.Errorf("%q is neither SERVER=TIER nor an option: see CONTRIBUTING.md", word)
		}
	}
	if len(runs) == 0 {
		return nil, fmt.Errorf("%q names no server: add, for example, mysql=ci or none=test", line)
	}
	for i, r := range runs {
		shared.server, shared.tier = r.server, r.tier
		runs[i] = shared
	}
	return runs, nil
}

// declared returns the runs in the comments that begin with //ha:SCOPE.
func declared(scope string, groups ...*ast.CommentGroup) (runs []run, err error) {
	for _, group := range groups {
		if group == nil {
			continue
		}
		for _, comment := range group.List {
			if line, found := strings.CutPrefix(comment.Text, "//ha:"+scope+" "); found {
				more, err := parseDeclaration(line)
				if err != nil {
					return nil, err
				}
				runs = append(runs, more...)
			}
		}
	}
	return runs, nil
}

// testPackage is what the test files of a directory contain.
type testPackage struct {
	runs    []run
	tests   map[string]string // the source of each test
	shared  string            // all other declarations, without imports and the comments before them
	imports []string
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)([^a-z]|$)`)

func isTest(f *ast.FuncDecl) bool {
	return f.Recv == nil && testName.MatchString(f.Name.Name) && f.Name.Name != "TestMain"
}

var (
	likeDeclaration = regexp.MustCompile(`^//\s*ha:\w`)
	wideDeclaration = regexp.MustCompile(`^//ha:(file|package) `)
)

// checkComments refuses a declaration that would have no effect.
func checkComments(file *ast.File) error {
	ofTests := map[*ast.CommentGroup]bool{}
	for _, decl := range file.Decls {
		if f, isFunc := decl.(*ast.FuncDecl); isFunc && isTest(f) {
			ofTests[f.Doc] = true
		}
	}
	for _, group := range file.Comments {
		for _, comment := range group.List {
			counts := wideDeclaration.MatchString(comment.Text) || ofTests[group] && strings.HasPrefix(comment.Text, "//ha:run ")
			if likeDeclaration.MatchString(comment.Text) && !counts {
				return fmt.Errorf("%q has no effect: write //ha:run directly above a test, or //ha:file or //ha:package", comment.Text)
			}
		}
	}
	return nil
}

// readPackage reads the test files of the package ./DIR. A test runs as its own comment says, or else as that of its
// file or its package does.
func readPackage(pkg string, files []string) (*testPackage, error) {
	p := &testPackage{tests: map[string]string{}}
	var ofPackage []run
	var undeclared []run
	for _, name := range files {
		more, rest, err := p.readFile(pkg, name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Join(pkg, name), err)
		}
		ofPackage, undeclared = append(ofPackage, more...), append(undeclared, rest...)
	}
	if len(ofPackage) == 0 {
		ofPackage = []run{{server: noServer, tier: tierTest}}
	}
	for _, test := range undeclared {
		p.add(test, ofPackage)
	}
	return p, nil
}

// readFile returns the file's declarations for the package, and the tests that depend on those.
func (p *testPackage) readFile(pkg, name string) (ofPackage, undeclared []run, err error) {
	text, err := os.ReadFile(filepath.Join(pkg, name))
	if err != nil {
		return nil, nil, err
	}
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, nil, err
	}
	if err := checkComments(file); err != nil {
		return nil, nil, err
	}
	for _, spec := range file.Imports {
		p.imports = append(p.imports, string(text[spec.Pos()-file.FileStart:spec.End()-file.FileStart]))
	}
	ofFile, err := declared("file", file.Comments...)
	if err != nil {
		return nil, nil, err
	}
	for _, decl := range file.Decls {
		source := string(text[decl.Pos()-file.FileStart : decl.End()-file.FileStart])
		f, isFunc := decl.(*ast.FuncDecl)
		neverRuns := strings.HasPrefix(source, "func Example") && !strings.Contains(strings.ToLower(source), "output:")
		if !isFunc || !isTest(f) || neverRuns {
			if !strings.HasPrefix(source, "import") {
				p.shared += source + "\n"
			}
			continue
		}
		test := run{pkg: pkg, file: name, test: f.Name.Name}
		p.tests[test.test] = source
		switch own, err := declared("run", f.Doc); {
		case err != nil:
			return nil, nil, fmt.Errorf("%s: %w", test.test, err)
		case len(own) > 0:
			p.add(test, own)
		case len(ofFile) > 0:
			p.add(test, ofFile)
		default:
			undeclared = append(undeclared, test)
		}
	}
	ofPackage, err = declared("package", file.Comments...)
	return ofPackage, undeclared, err
}

// add adds the runs of a test. One that belongs to make test also runs with the race detector, if it needs no server.
func (p *testPackage) add(test run, runs []run) {
	for _, r := range runs {
		r.pkg = test.pkg
		r.file = test.file
		r.test = test.test
		p.runs = append(p.runs, r)
		if r.tier == tierTest && !r.inLab() {
			r.server, r.race, r.tier, r.suites = noServer, true, raceTier(r), nil
			r.flags = append(slices.Clone(r.flags), "-test.short")
			p.runs = append(p.runs, r)
		}
	}
}

// raceTier lets CI use the race detector on the agent and Raft. It makes the tests in virtual time ten times slower.
func raceTier(r run) tier {
	concurrent := strings.HasPrefix(r.pkg, "./agent") || strings.HasPrefix(r.pkg, "./raftnode")
	if concurrent && !r.idle {
		return tierCI
	}
	return tierRelease
}
