package main

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxScript limits the size of a test with its includes. Larger ones would only be found to be slow.
const maxScript = 80_000

// test is one file of the suite.
type test struct {
	name     string // the path in the suite, without ".test"
	schema   string // replaces the schema "test", and begins the names of the test's other schemas
	prepared bool   // played with --ps-protocol
	partial  bool   // only its beginning is played
	script   string
	direct   reference
}

var xaName = regexp.MustCompile(`[/_-]xa([/_-]|$)`)

func (t *test) isXA() bool { return xaName.MatchString(t.name) }

// random returns a generator that depends only on its arguments.
func random(seed uint64, purpose string) *rand.Rand {
	sum := sha256.Sum256([]byte(purpose))
	return rand.New(rand.NewPCG(seed, binary.BigEndian.Uint64(sum[:])))
}

// listTests returns all tests in the seed's order. The few tests of XA come first, so that every sample has them.
func listTests(suite string, seed uint64) ([]*test, error) {
	var xa, others []*test
	err := fs.WalkDir(os.DirFS(suite), ".", func(file string, _ fs.DirEntry, err error) error {
		name, isTest := strings.CutSuffix(file, ".test")
		if err != nil || !isTest {
			return err
		}
		// The name is as long as "test", which is also a common value, and its digit keeps it from being a keyword.
		number := strconv.FormatInt(int64(len(xa)+len(others)), 36)
		t := &test{name: name, schema: fmt.Sprintf("q%03s", number), prepared: random(seed, name).IntN(4) == 0}
		if !testSchema.MatchString(t.schema) {
			return errors.New("the suite has more tests than there are names for their schemas")
		}
		if t.isXA() {
			xa = append(xa, t)
		} else {
			others = append(others, t)
		}
		return nil
	})
	random(seed, "order").Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return slices.Concat(xa, others), err
}

// testSchema matches the beginning of the name of a test's schema.
var testSchema = regexp.MustCompile(`\bq[0-9][0-9a-z]{2}`)

// load reads and rewrites the test's script. It returns the reason if the test is left out.
func (t *test) load(suite fs.FS) (reason string) {
	if reason := excludedByName(t); reason != "" {
		return reason
	}
	reader := scriptReader{suite: suite}
	reason = reader.read(t.name+".test", 0)
	script := reader.script.String()
	if reason != "" {
		// Almost all tests of XA break a rule somewhere, so they are played up to the paragraph that does.
		script = script[:strings.LastIndex(script, ";\n\n")+1] + "\n"
		if !t.isXA() || !xaStatement.MatchString(script) {
			return reason
		}
		t.partial = true
	}
	if !strings.Contains(strings.ToLower(script), "create ") {
		return cmp.Or(reason, "creates nothing")
	}
	t.script = keepTables(isolateNames(script, t.schema), t.schema)
	return ""
}

// scriptReader joins a test and the files that it includes.
type scriptReader struct {
	suite  fs.FS
	script strings.Builder
}

// read appends a file to the script. It stops at the first line that breaks a rule, and returns the reason.
func (r *scriptReader) read(file string, depth int) (reason string) {
	text, err := fs.ReadFile(r.suite, file)
	if err != nil || depth > 8 {
		return "includes a file that cannot be resolved"
	}
	for line := range strings.Lines(string(text) + "\n") {
		if reason := excludedByLine(line); reason != "" {
			return reason
		}
		if r.script.Len() > maxScript {
			return "is too long"
		}
		command, argument := splitCommand(line)
		if command != "source" {
			r.script.WriteString(line)
			continue
		}
		included := strings.Trim(argument, `;'" `)
		if containsAny("/"+included, ignoredIncludes) {
			continue
		}
		beside := path.Join(path.Dir(file), included)
		if _, err := fs.Stat(r.suite, beside); err == nil {
			included = beside
		}
		if reason := r.read(path.Clean(included), depth+1); reason != "" {
			return reason
		}
	}
	return ""
}

// splitCommand returns a line's first word in lower case, and the rest.
func splitCommand(line string) (command, argument string) {
	line = strings.TrimLeft(line, "- \t")
	end := strings.IndexAny(line, " \t\r\n(;")
	if end < 0 {
		end = len(line)
	}
	return strings.ToLower(line[:end]), strings.TrimSpace(line[end:])
}
