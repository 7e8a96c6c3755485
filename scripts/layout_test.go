package scripts

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "ha"

// rule says what the packages in a directory may import from this module: every package of a lower
// layer, and those listed in also. The rule of the nearest directory above a package applies to it.
type rule struct {
	layer int
	also  string
	// only means that lower layers are not allowed, except for those listed in also and layer 0.
	only bool
}

// rules covers every package of the product. Names in also are relative to the module, and a
// final * matches any suffix.
var rules = map[string]rule{
	// Helpers and shared vocabulary.
	"internal":                 {layer: 0},
	"internal/catalog":         {layer: 0, also: "internal/sqllex"},
	"internal/crypt":           {layer: 0, also: "internal/coded"},
	"internal/fsutil":          {layer: 0, also: "internal/platform"},
	"internal/fsutil/disktest": {layer: 0, also: "internal/fsutil"},
	"internal/hostnames":       {layer: 0, also: "internal/statefile internal/wait"},
	"internal/systemctl":       {layer: 0, also: "internal/coded"},
	"internal/statefile":       {layer: 0, also: "internal/fsutil"},
	"internal/schedule":        {layer: 0, also: "mysqlctl/gtid"},
	"internal/history":         {layer: 0, also: "mysqlctl/gtid"},
	"internal/coded":           {layer: 0},
	"internal/coded/codes":     {layer: 0, also: "internal/coded"},
	"mysqlctl/gtid":            {layer: 0},
	"mysqlctl/option":          {layer: 0},
	"mysqlctl/variable":        {layer: 0, also: "mysqlctl/option"},
	"mysqlctl/ownschema":       {layer: 0},

	// The decision core, and adapters that know neither the core nor each other.
	"raftfsm":                 {layer: 1},
	"raftfsm/sim":             {layer: 1, also: "raftfsm"},
	"gossip":                  {layer: 1},
	"vip":                     {layer: 1},
	"internal/wire":           {layer: 1},
	"xtra":                    {layer: 1, also: "mysqlctl/datadir"},
	"mysqlctl":                {layer: 1, also: "mysqlctl/*"},
	"mysqlctl/flavor":         {layer: 1},
	"mysqlctl/flavor/mysql":   {layer: 1, also: "mysqlctl/flavor"},
	"mysqlctl/flavor/mariadb": {layer: 1, also: "mysqlctl/flavor mysqlctl/flavor/mysql"},
	"mysqlctl/flavor/detect":  {layer: 1, also: "mysqlctl/flavor mysqlctl/flavor/*"},
	"mysqlctl/osuser":         {layer: 1},
	"mysqlctl/process":        {layer: 1},
	"mysqlctl/datadir":        {layer: 1},
	"mysqlctl/binlog":         {layer: 1, also: "mysqlctl/flavor"},
	"mysqlctl/binlog/*":       {layer: 1, also: "mysqlctl/binlog"},
	"mysqlctl/applied":        {layer: 1, also: "mysqlctl/binlog mysqlctl/flavor"},
	"mysqlctl/logstore":       {layer: 1, also: "mysqlctl/binlog"},
	"mysqlctl/conn":           {layer: 1, also: "mysqlctl/flavor mysqlctl/process"},
	"mysqlctl/stored":         {layer: 1, also: "mysqlctl/flavor mysqlctl/conn"},
	"mysqlctl/compare":        {layer: 1, also: "mysqlctl/flavor mysqlctl/conn"},
	"backup/tables/tablecopy": {layer: 1, also: "mysqlctl/flavor mysqlctl/flavor/detect mysqlctl/conn"},
	"mysqlctl/external":       {layer: 1, also: "mysqlctl/compare mysqlctl/conn mysqlctl/datadir mysqlctl/flavor mysqlctl/flavor/detect"},
	"mysqlctl/memtable":       {layer: 1, also: "mysqlctl/compare mysqlctl/flavor"},
	"mysqlctl/optionfile":     {layer: 1},
	"mysqlctl/replay":         {layer: 1, also: "mysqlctl mysqlctl/binlog mysqlctl/binlog/* mysqlctl/flavor mysqlctl/memtable"},
	"mysqlctl/temporary":      {layer: 1, also: "mysqlctl"},
	"mysqlctl/mysqltest":      {layer: 1, also: "mysqlctl mysqlctl/*"},
	"raftnode":                {layer: 1, also: "raftfsm internal/wire"},

	// Configuration and the protocol.
	"config":          {layer: 2},
	"config/host":     {layer: 2, also: "config"},
	"config/login":    {layer: 2, also: "config"},
	"config/settings": {layer: 2, also: "config"},
	"api":             {layer: 2},
	"api/local":       {layer: 2, also: "api config"},
	"api/locate":      {layer: 2, also: "api config"},
	"api/stream":      {layer: 2, also: "api"},
	"api/routing":     {layer: 2, also: "api"},

	// Features that the client uses too.
	"health/status":         {layer: 3},
	"health/status/explain": {layer: 3, also: "health/status"},
	"health/doctor":         {layer: 3, also: "backup/engine"},
	"health/verify":         {layer: 3},
	"backup/engine":         {layer: 3},
	"backup/objects":        {layer: 3},
	"backup/archive":        {layer: 3, also: "backup/objects"},
	"backup/plan":           {layer: 3, also: "backup/archive"},
	"backup/search":         {layer: 3, also: "backup/archive"},
	"backup/pack":           {layer: 3, also: "backup/objects"},
	"backup":                {layer: 3, also: "backup/archive backup/engine backup/objects backup/pack backup/plan"},
	"backup/s3":             {layer: 3, also: "backup backup/archive backup/objects backup/pack backup/s3"},
	"backup/tables":         {layer: 3},
	"backup/scheduler":      {layer: 3, also: "backup backup/*"},

	// The router. Only link knows about agents.
	"router/protocol": {layer: 3, only: true},
	"router/sqlscan":  {layer: 3, only: true},
	"router/auth":     {layer: 3, only: true, also: "router/protocol"},
	"router/state":    {layer: 3, only: true, also: "router/protocol router/sqlscan mysqlctl/flavor"},
	"router/proxy":    {layer: 3, also: "router/protocol router/sqlscan router/auth router/state"},
	"router/link":     {layer: 3, also: "router/proxy"},
	"router":          {layer: 3, also: "router/link router/proxy"},

	// The daemon's foundations. Each part of the node imports only those before it.
	"agent/node/internal":    {layer: 4},
	"agent/node/conflict":    {layer: 4},
	"agent/node/received":    {layer: 4},
	"agent/node/mysqld":      {layer: 4},
	"agent/node/nodetest":    {layer: 4, also: "agent/node/mysqld"},
	"agent/node/lease":       {layer: 4, also: "agent/node/internal/*"},
	"agent/node/slowdown":    {layer: 4, also: "agent/node/lease"},
	"agent/node/supervisor":  {layer: 4, also: "agent/node/internal/* agent/node/mysqld agent/node/lease"},
	"agent/node/fence":       {layer: 4, also: "agent/node/internal/* agent/node/mysqld agent/node/lease agent/node/supervisor"},
	"agent/node/observer":    {layer: 4, also: "agent/node/received agent/node/internal/* agent/node/mysqld agent/node/lease agent/node/supervisor agent/node/fence agent/node/slowdown"},
	"agent/node/rebuild":     {layer: 4, also: "agent/node/internal/* agent/node/mysqld agent/node/lease agent/node/supervisor agent/node/fence"},
	"agent/node":             {layer: 4, also: "agent/node/*"},
	"agent/coordinator":      {layer: 4},
	"agent/cluster/rpc":      {layer: 4, also: "agent/coordinator"},
	"agent/component":        {layer: 4, also: "agent/node agent/node/*"},
	"agent/cluster":          {layer: 4, also: "agent/component agent/coordinator agent/cluster/rpc"},
	"agent/restart/shutdown": {layer: 4, also: "agent/node/*"},
	"agent/monitor/web":      {layer: 4},
	"agent/monitor/metrics":  {layer: 4, also: "agent/monitor/web"},

	// Components. One that imports no other component needs no line.
	"agent/*":                {layer: 5},
	"agent/acks":             {layer: 5, also: "agent/acks/agentlog"},
	"agent/endpoint/address": {layer: 5, also: "agent/endpoint/hook"},
	"agent/backups":          {layer: 5, also: "agent/binlogs agent/binlogs/purge"},
	"agent/binlogs":          {layer: 5, also: "agent/binlogs/purge"},
	"agent/endpoint":         {layer: 5, also: "agent/endpoint/address agent/endpoint/hook"},
	"agent/integrity":        {layer: 5, also: "agent/localdb"},
	"agent/localdb":          {layer: 5, also: "agent/localdb/sysvar"},
	"agent/restart/rolling":  {layer: 5, also: "agent/restart"},
	"agent/transfer":         {layer: 5, also: "agent/localdb"},
	"agent/unattended":       {layer: 5, also: "agent/acks"},

	// Wiring and the command line.
	"commands/kubernetes": {layer: 7, also: "commands/secret"},
	"commands/setup":      {layer: 7, also: "commands/takeover"},
	"commands/uninstall":  {layer: 7, also: "commands/takeover"},

	"agent":      {layer: 6},
	"commands/*": {layer: 7},
	"commands":   {layer: 8},
	"":           {layer: 9, also: "commands", only: true},
}

// ruleOf returns the rule for a directory ("" is the top).
func ruleOf(dir string) (rule, bool) {
	for d := dir; d != "."; d = path.Dir(d) {
		if r, ok := rules[d]; ok {
			return r, true
		}
		if r, ok := rules[path.Dir(d)+"/*"]; ok {
			return r, true
		}
	}
	return rule{}, false
}

// allows reports whether a package with this rule may import the package in dir.
func (r rule) allows(dir string) bool {
	for name := range strings.FieldsSeq(r.also) {
		if prefix, ok := strings.CutSuffix(name, "*"); name == dir || ok && strings.HasPrefix(dir, prefix) {
			return true
		}
	}
	other, ok := ruleOf(dir)
	return ok && other.layer < r.layer && (!r.only || other.layer == 0)
}

// directoryOrder lists the product's directories of the top level. Each imports only those before it, and mysqlctl/gtid.
var directoryOrder = []string{
	"internal", "raftfsm", "mysqlctl", "gossip", "vip", "xtra", "raftnode",
	"config", "api", "backup", "health", "router", "agent", "commands",
}

// topLevel lists the directories that the repository may have.
var topLevel = append([]string{"testdata", "lab", "docs", "deploy", "scripts", ".ci"}, directoryOrder...)

// runsBackward reports whether an import goes from one directory of the top level to a later one.
func runsBackward(from, to string) bool {
	place := func(dir string) int {
		top, _, _ := strings.Cut(dir, "/")
		return slices.Index(directoryOrder, top)
	}
	return from != "" && to != "mysqlctl/gtid" && place(from) < place(to)
}

// source is one parsed Go file.
type source struct {
	path string // relative to the repository, with slashes
	fset *token.FileSet
	file *ast.File
}

func (s source) test() bool  { return strings.HasSuffix(s.path, "_test.go") }
func (s source) pkg() string { return strings.TrimPrefix(path.Dir(s.path), ".") }
func (s source) at(n ast.Node) string {
	return fmt.Sprintf("%s:%d", s.path, s.fset.Position(n.Pos()).Line)
}

// isDriver reports whether a directory runs the product from outside. Such a package may import
// everything, and the product must not import it.
func isDriver(dir string) bool {
	top, _, _ := strings.Cut(dir, "/")
	return slices.Contains([]string{"lab", "scripts", "deploy"}, top)
}

// isTestHelper reports whether a directory holds a package for tests only, such as mysqlctl/mysqltest.
func isTestHelper(dir string) bool { return dir == "raftfsm/sim" || strings.HasSuffix(dir, "test") }

// imports returns the file's imports by path.
func (s source) imports() map[string]*ast.ImportSpec {
	m := make(map[string]*ast.ImportSpec)
	for _, spec := range s.file.Imports {
		if p, err := strconv.Unquote(spec.Path.Value); err == nil {
			m[p] = spec
		}
	}
	return m
}

// checkImports returns a line for each import that breaks the rules. A test may also import the
// packages of its own layer, and test helpers.
func checkImports(sources []source) []string {
	var bad []string
	for _, s := range sources {
		if isDriver(s.pkg()) {
			continue
		}
		own, known := ruleOf(s.pkg())
		if !known {
			bad = append(bad, fmt.Sprintf("%s: package %s has no rule", s.path, s.pkg()))
			continue
		}
		for imported, spec := range s.imports() {
			if imported != module && !strings.HasPrefix(imported, module+"/") {
				continue
			}
			dir := strings.TrimPrefix(strings.TrimPrefix(imported, module), "/")
			other, ruled := ruleOf(dir)
			switch {
			case isDriver(dir):
				bad = append(bad, fmt.Sprintf("%s: the product must not import %s", s.at(spec), imported))
			case isTestHelper(dir):
				if !s.test() && !isTestHelper(s.pkg()) {
					bad = append(bad, fmt.Sprintf("%s: %s is for tests only", s.at(spec), imported))
				}
			case !s.test() && runsBackward(s.pkg(), dir):
				bad = append(bad, fmt.Sprintf("%s: %s is in a later directory than %s", s.at(spec), imported, s.pkg()))
			case own.allows(dir), s.test() && ruled && other.layer == own.layer:
			default:
				bad = append(bad, fmt.Sprintf("%s: %s must not import %s", s.at(spec), s.pkg(), imported))
			}
		}
	}
	slices.Sort(bad)
	return bad
}

// impure are the standard packages that raftfsm must not import, with all below
// them. net/netip is the exception: it is arithmetic.
var impure = []string{
	"context", "crypto/rand", "database", "hash/maphash", "io/ioutil", "log", "math/rand", "net",
	"os", "plugin", "runtime", "sync", "syscall", "testing", "unsafe",
}

// impureNames are what raftfsm must not use of packages that it may import.
var impureNames = map[string][]string{
	"time": {
		"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker",
		"Local", "LoadLocation",
	},
	"fmt":           {"Print", "Printf", "Println", "Scan", "Scanf", "Scanln"},
	"path/filepath": {"Abs", "EvalSymlinks", "Glob", "Walk", "WalkDir"},
}

// checkPure returns a line for each thing in a raftfsm file that is not a pure
// function of its arguments.
func checkPure(s source) []string {
	var bad []string
	report := func(n ast.Node, format string, args ...any) {
		bad = append(bad, s.at(n)+": "+fmt.Sprintf(format, args...))
	}
	names := make(map[string]string) // local name → watched package
	for imported, spec := range s.imports() {
		ours := slices.Contains([]string{module + "/mysqlctl/gtid", module + "/internal/history", module + "/internal/size", module + "/internal/coded"}, imported)
		first, _, _ := strings.Cut(imported, "/")
		switch {
		case ours:
		case strings.Contains(first, ".") || first == module:
			report(spec, "raftfsm imports only the standard library, coded, gtid and size, not %s", imported)
		case imported == "net/netip":
		case slices.ContainsFunc(impure, func(p string) bool {
			return imported == p || strings.HasPrefix(imported, p+"/")
		}):
			report(spec, "raftfsm is pure and must not import %s", imported)
		}
		if _, watched := impureNames[imported]; watched {
			local := path.Base(imported)
			if spec.Name != nil {
				local = spec.Name.Name
			}
			if local == "." {
				report(spec, "no dot import of %s: its names would not be seen", imported)
			}
			names[local] = imported
		}
	}
	ast.Inspect(s.file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			report(n, "raftfsm starts no goroutine")
		case *ast.SelectorExpr:
			// An identifier that resolves within the file (Obj) is a variable,
			// not the package.
			if x, ok := n.X.(*ast.Ident); ok && x.Obj == nil && slices.Contains(impureNames[names[x.Name]], n.Sel.Name) {
				report(n, "raftfsm is pure and must not use %s.%s", names[x.Name], n.Sel.Name)
			}
		case *ast.CallExpr:
			if f, ok := n.Fun.(*ast.Ident); ok && f.Obj == nil && (f.Name == "print" || f.Name == "println") {
				report(n, "raftfsm does no I/O")
			}
		}
		return true
	})
	slices.Sort(bad)
	return bad
}

// checkTop returns a line for each directory that may not be at the top level.
func checkTop(dirs, ignored []string) []string {
	var bad []string
	for _, d := range dirs {
		if d != ".git" && !slices.Contains(topLevel, d) && !slices.Contains(ignored, d) {
			bad = append(bad, d+"/: not a directory of the top level")
		}
	}
	return bad
}

// ignoredDirs reads the directories of the top level that git ignores.
func ignoredDirs(gitignore string) []string {
	var dirs []string
	for line := range strings.Lines(gitignore) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "/") && strings.HasSuffix(line, "/") {
			dirs = append(dirs, strings.Trim(line, "/"))
		}
	}
	return dirs
}

// parse reads one Go file; src is its text, or nil to read it from disk.
func parse(t *testing.T, name string, src any) source {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, name, src, 0)
	if err != nil {
		t.Fatal(err)
	}
	return source{path: filepath.ToSlash(name), fset: fset, file: file}
}

// parseAll reads all Go files of the repository, whatever their build tags.
func parseAll(t *testing.T) []source {
	t.Helper()
	t.Chdir("..")
	var sources []source
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata"):
			return fs.SkipDir
		case !d.IsDir() && strings.HasSuffix(name, ".go"):
			sources = append(sources, parse(t, name, nil))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return sources
}

func TestImports(t *testing.T) {
	for _, bad := range checkImports(parseAll(t)) {
		t.Error(bad)
	}
}

func TestEveryRuleHasAPackage(t *testing.T) {
	for dir := range rules {
		if found, _ := filepath.Glob(filepath.Join("..", dir)); len(found) == 0 {
			t.Errorf("there is a rule for %s, which does not exist", dir)
		}
	}
}

func TestRaftfsmIsPure(t *testing.T) {
	for _, s := range parseAll(t) {
		if s.pkg() != "raftfsm" || s.test() {
			continue
		}
		for _, bad := range checkPure(s) {
			t.Error(bad)
		}
	}
}

func TestTopLevel(t *testing.T) {
	t.Chdir("..")
	gitignore, err := os.ReadFile(".gitignore")
	if err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	var dirs []string
	for _, e := range entries {
		if e.IsDir() {
			dirs = append(dirs, e.Name())
		}
	}
	for _, bad := range checkTop(dirs, ignoredDirs(string(gitignore))) {
		t.Error(bad)
	}
}

// The rest proves that the checks can fail.

func TestCheckImports(t *testing.T) {
	for _, c := range []struct {
		file, imports string
		ok            bool
	}{
		{"main.go", "ha/commands", true},
		{"main.go", "ha/agent", false},
		{"main.go", "ha/raftfsm", false},
		{"main.go", "ha/lab/load", false},
		{"commands/status.go", "ha/agent", true},
		{"commands/status.go", "ha/commands/xenon", true},
		{"commands/xenon/x.go", "ha/commands", false},
		{"agent/agent.go", "ha/commands", false},
		{"agent/agent.go", "ha", false},
		{"agent/agent.go", "ha/agent/cutover", true},
		{"agent/agent_test.go", "ha/lab", false},
		{"lab/e2e/e2e_test.go", "ha/lab/load", true},
		{"lab/bench/failover/main.go", "ha/agent", true},
		{"agent/heartbeat/x.go", "ha/agent/component", true},
		{"agent/heartbeat/x.go", "ha/agent", false},
		{"agent/heartbeat/x.go", "ha/agent/cutover", false},
		{"agent/node/x.go", "ha/agent/node/fence", true},
		{"agent/node/lease/x.go", "ha/agent/node/fence", false},
		{"agent/node/x.go", "ha/agent/component", false},
		{"backup/x.go", "ha/agent/node", false},
		{"backup/x.go", "ha/backup/archive", true},
		{"backup/archive/x.go", "ha/backup", false},
		{"config/x.go", "ha/health/status", false},
		{"backup/x.go", "ha/api", true},
		{"internal/wire/x.go", "ha/mysqlctl/option", false},
		{"raftfsm/state.go", "ha/mysqlctl/gtid", true},
		{"raftfsm/state.go", "ha/mysqlctl", false},
		{"raftfsm/state.go", "ha/mysqlctl/gtidx", false},
		{"raftfsm/state.go", "ha/raftfsm/sim", false},
		{"raftfsm/sim/sim.go", "ha/raftfsm", true},
		{"raftfsm/sim/sim.go", "ha/vip", false},
		{"mysqlctl/server.go", "ha/mysqlctl/flavor", true},
		{"mysqlctl/server.go", "ha/raftfsm", false},
		{"mysqlctl/server.go", "ha/xtra", false},
		{"mysqlctl/server_test.go", "ha/agent", false},
		{"mysqlctl/flavor/x.go", "ha/mysqlctl/conn", false},
		{"mysqlctl/gtid/set.go", "ha/mysqlctl", false},
		{"vip/vip.go", "ha/gossip", false},
		{"xtra/clone.go", "ha/mysqlctl", false},
		{"gossip/gossip.go", "ha/internal/wire", false},
		{"gossip/gossip.go", "github.com/hashicorp/memberlist", true},
		{"gossip/gossip.go", "harbour/raftfsm", true},
		{"xtra/clone_test.go", "ha/mysqlctl/mysqltest", true},
		{"xtra/clone.go", "ha/mysqlctl/mysqltest", false},
		{"mysqlctl/mysqltest/server.go", "ha/mysqlctl", true},
		{"mysqlctl/mysqltest/server.go", "ha/agent", false},
		{"util/strings.go", "strings", false},
	} {
		s := parse(t, c.file, fmt.Sprintf("package p\nimport x %q\n", c.imports))
		if bad := checkImports([]source{s}); (len(bad) == 0) != c.ok {
			t.Errorf("%s importing %s: want ok=%v, got %q", c.file, c.imports, c.ok, bad)
		}
	}
}

func TestCheckPure(t *testing.T) {
	for _, c := range []struct {
		name, src string
		ok        bool
	}{
		{"nothing", `type S struct{}`, true},
		{"plain imports", `import ("fmt"; "slices"; "ha/mysqlctl/gtid"); var _ = fmt.Sprint(slices.Max([]int{1}))`, true},
		{"durations", `import "time"; const d = 3 * time.Second; func f(t time.Time) time.Duration { return time.Duration(1) }`, true},
		{"addresses", `import "net/netip"`, true},
		{"a variable named time", `import "time"; var _ time.Duration; func f() { time := s{}; time.Now() }`, true},
		{"time.Now", `import "time"; var t = time.Now()`, false},
		{"time.Now as a value", `import "time"; var f = time.Now`, false},
		{"time.Now, renamed", `import clock "time"; var t = clock.Now()`, false},
		{"time, dotted", `import . "time"; var t = Now()`, false},
		{"time.Since", `import "time"; func f(t time.Time) { _ = time.Since(t) }`, false},
		{"time.Until", `import "time"; func f(t time.Time) { _ = time.Until(t) }`, false},
		{"time.After", `import "time"; func f() { <-time.After(1) }`, false},
		{"time.AfterFunc", `import "time"; func f() { time.AfterFunc(1, f) }`, false},
		{"time.Sleep", `import "time"; func f() { time.Sleep(1) }`, false},
		{"time.NewTicker", `import "time"; func f() { time.NewTicker(1) }`, false},
		{"os", `import "os"`, false},
		{"os/exec", `import "os/exec"`, false},
		{"net", `import "net"`, false},
		{"net/http", `import "net/http"`, false},
		{"math/rand", `import "math/rand"`, false},
		{"math/rand/v2", `import "math/rand/v2"`, false},
		{"crypto/rand", `import "crypto/rand"`, false},
		{"sync", `import "sync"`, false},
		{"sync/atomic", `import "sync/atomic"`, false},
		{"context", `import "context"`, false},
		{"log/slog", `import "log/slog"`, false},
		{"runtime", `import "runtime"`, false},
		{"runtime/debug", `import "runtime/debug"`, false},
		{"blank import", `import _ "os"`, false},
		{"raft", `import "github.com/hashicorp/raft"`, false},
		{"x/sync", `import "golang.org/x/sync/errgroup"`, false},
		{"an adapter", `import "ha/vip"`, false},
		{"mysqlctl", `import "ha/mysqlctl"`, false},
		{"go statement", `func f() { go f() }`, false},
		{"go statement, nested", `var f = func() { func() { go func() {}() }() }`, false},
		{"fmt.Println", `import "fmt"; func f() { fmt.Println() }`, false},
		{"println", `func f() { println("x") }`, false},
	} {
		s := parse(t, "raftfsm/x.go", "package raftfsm\n"+c.src)
		if bad := checkPure(s); (len(bad) == 0) != c.ok {
			t.Errorf("%s: want ok=%v, got %q", c.name, c.ok, bad)
		}
	}
}

func TestCheckTop(t *testing.T) {
	ignored := ignoredDirs("/ha\n/.deps/\n*.test\n")
	if bad := checkTop([]string{".git", ".ci", "agent", "docs", ".deps"}, ignored); len(bad) != 0 {
		t.Errorf("allowed directories were refused: %q", bad)
	}
	if bad := checkTop([]string{"agent", "util", "pkg", "ha"}, ignored); len(bad) != 3 {
		t.Errorf("want util, pkg and ha refused, got %q", bad)
	}
}
