// This file keeps the record of make release-check. Each result has a hash of the inputs that can affect it, and counts
// only as long as that hash is the same. No input depends on the machine or on the directory of the clone.

package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// record computes the inputs of runs. It reads the files once, at the start.
type record struct {
	*module
	files    map[string]string // a hash of each file that git does not ignore, and the entries of each directory
	programs []string          // the files that can affect any test that starts programs
	labCode  map[string]string // the text of the Go files in lab/, apart from tests
	versions map[string]string // of the servers
	compiled map[string]string // a hash of the compiled files of each package's tests
}

func hashOf(texts ...string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(texts, "\x00"))))[:32]
}

func openRecord(ctx context.Context, m *module, s selection) (*record, error) {
	list, err := output(ctx, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	rec := &record{
		module:   m,
		files:    map[string]string{},
		labCode:  map[string]string{},
		versions: map[string]string{},
		compiled: map[string]string{},
	}
	for _, name := range slices.Sorted(strings.SplitSeq(list, "\x00")) {
		if text, err := os.ReadFile(name); err == nil { // otherwise it was deleted
			rec.addFile(name, string(text))
		}
	}
	for server := range servers {
		if _, err := os.Stat(s.program(server)); err == nil {
			text, err := output(ctx, s.program(server), "--no-defaults", "--version")
			if err != nil {
				return nil, err
			}
			_, rec.versions[server], _ = strings.Cut(text, " Ver ") // after the program's path
		}
	}
	return rec, nil
}

func (rec *record) addFile(name, text string) {
	rec.files[name] = hashOf(text)
	for entry := name; entry != "."; entry = path.Dir(entry) {
		_, known := rec.files[path.Dir(entry)]
		rec.files[path.Dir(entry)] += path.Base(entry) + "/"
		if known {
			break
		}
	}
	belongsToTest := strings.HasSuffix(name, "_test.go") || strings.Contains("/"+name, "/testdata/")
	inLabPackage := strings.HasPrefix(name, "lab/") && rec.packages["./"+path.Dir(name)] != nil
	switch {
	case belongsToTest, strings.HasSuffix(name, ".md"), strings.HasPrefix(name, ".ci/"):
	case inLabPackage && strings.HasSuffix(name, ".go"):
		rec.labCode[name] = text
	default:
		rec.programs = append(rec.programs, name)
	}
}

// labPrograms returns the import paths of the programs in lab/ that a test may build. Those are the ones whose path or
// parent directory it names in a string, or all if it runs make.
func (rec *record) labPrograms(pkg, source string) (programs []string) {
	texts := []string{source}
	for _, name := range rec.compiledFiles(pkg) {
		texts = append(texts, rec.labCode[name])
	}
	mentions := func(value string) bool {
		return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, strconv.Quote(value)) })
	}
	for _, dir := range slices.Sorted(maps.Keys(rec.packages)) {
		p := rec.packages[dir]
		if p.Name != "main" || !strings.HasPrefix(dir, "./lab/") {
			continue
		}
		if mentions(p.ImportPath) || mentions(path.Dir(p.ImportPath)+"/") || mentions("make") {
			programs = append(programs, p.ImportPath)
		}
	}
	return programs
}

func (rec *record) hashFiles(names []string) string {
	var texts []string
	for _, name := range slices.Sorted(slices.Values(names)) {
		texts = append(texts, name, rec.files[name])
	}
	return hashOf(texts...)
}

// plainName matches the name under which an import is used, if its path tells that.
var plainName = regexp.MustCompile(`^[a-z]{2}\w*$`)

// inputs returns the hash of a run. reads are the files that its process has opened. What its child processes open is
// unknown, so a test that starts programs depends on all files except tests, pages and the lab's code that it cannot build.
func (rec *record) inputs(r run, reads []string) string {
	p := rec.tests[r.pkg]
	source := p.shared + p.tests[r.test]
	for _, other := range slices.Sorted(maps.Keys(p.tests)) {
		if other != r.test && strings.Contains(source, other) { // it may run that test in a child process
			source += p.tests[other]
		}
	}
	for _, spec := range slices.Compact(slices.Sorted(slices.Values(p.imports))) {
		name := strings.Trim(path.Base(strings.Fields(spec)[0]), `"`)
		if !plainName.MatchString(name) || strings.Contains(source, name+".") {
			source += spec
		}
	}
	built := r.pkg
	var labPrograms []string
	if r.inLab() || strings.Contains(source, "exec.Command") {
		labPrograms = rec.labPrograms(r.pkg, source)
		built += fmt.Sprint(" with programs ", labPrograms)
	}
	if rec.compiled[built] == "" {
		files := append(rec.compiledFiles(r.pkg), "go.mod", "go.sum")
		if built != r.pkg {
			files = slices.Concat(files, rec.programs, rec.filesOf(labPrograms))
		}
		for name := range rec.files {
			if strings.HasPrefix(name, path.Join(r.pkg, "testdata")+"/") {
				files = append(files, name)
			}
		}
		rec.compiled[built] = rec.hashFiles(files)
	}
	return hashOf(r.key(), runtime.Version(), rec.versions[r.server], source, rec.compiled[built], rec.hashFiles(reads))
}

// filesRead returns the paths below the current directory that a log of -test.testlogfile names.
func filesRead(log, dir string) (reads []string) {
	text, _ := os.ReadFile(log) // a process that has failed early writes none
	root, _ := os.Getwd()
	dir = filepath.Join(root, dir)
	for line := range strings.Lines(string(text)) {
		operation, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if !filepath.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
		if operation == "chdir" {
			dir = name
		}
		relative, err := filepath.Rel(root, name)
		if err == nil && filepath.IsLocal(relative) && (operation == "open" || operation == "stat") {
			reads = append(reads, relative)
		}
	}
	slices.Sort(reads)
	return slices.Compact(reads)
}

// sign adds the inputs to the results of a job.
func (rec *record) sign(j job, results []result, reads []string) {
	reads = slices.DeleteFunc(reads, func(name string) bool { // a file that git ignores differs among machines
		_, err := os.Lstat(name)
		return err == nil && rec.files[name] == ""
	})
	for i := range results {
		r := j[slices.IndexFunc(j, func(r run) bool { return r.test == results[i].Test })]
		results[i].Reads, results[i].Inputs = reads, rec.inputs(r, reads)
	}
}

// review returns the recorded results that still count, and the runs that are missing. A failure is not replaced by
// a later pass with the same inputs. A skip counts only if it is due to the server: the test has run on
// another one, and in no way on this one.
func (rec *record) review(runs []run, recorded []result) (valid []result, missing []run) {
	byKey := map[string][]result{}
	for _, r := range recorded {
		byKey[r.key()] = append(byKey[r.key()], r)
	}
	rank := map[string]int{skipped: 1, passed: 2, failed: 3}
	best, ran := make([]result, len(runs)), map[string]bool{}
	for i, r := range runs {
		for _, old := range byKey[r.key()] {
			if rank[old.Verdict] > rank[best[i].Verdict] && old.Inputs == rec.inputs(r, old.Reads) {
				best[i] = old
			}
		}
		if rank[best[i].Verdict] > rank[skipped] {
			ran[r.pkg+" "+r.test], ran[r.pkg+" "+r.test+" "+r.server] = true, true
		}
	}
	for i, r := range runs {
		dueToServer := ran[r.pkg+" "+r.test] && (r.race || !ran[r.pkg+" "+r.test+" "+r.server])
		untested := best[i].Verdict == skipped && (!dueToServer || strings.HasPrefix(best[i].Reason, notInstalled))
		if best[i].Verdict == "" || untested {
			missing = append(missing, r)
		}
		if best[i].Verdict != "" {
			valid = append(valid, best[i])
		}
	}
	return valid, missing
}

// namesShown is how many missing tests of a package and server are named.
const namesShown = 6

func printMissing(out io.Writer, missing []run) {
	for _, group := range groupBy(missing, func(r run) string { return r.pkg + " " + r.variant() }) {
		var names []string
		for _, r := range group[:min(namesShown, len(group))] {
			names = append(names, r.test)
		}
		if len(group) > namesShown {
			names = append(names, fmt.Sprintf("and %d more", len(group)-namesShown))
		}
		fmt.Fprintf(out, "== MISSING: %s %s: %s\n", group[0].pkg, group[0].variant(), strings.Join(names, " "))
	}
	fmt.Fprintf(out, "== %d runs are missing or were skipped everywhere\n", len(missing))
}
