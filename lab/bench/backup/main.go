// Command backup compares encrypted backups and restores by ha with `tar | zstd | age` and with restic.
// It also measures the size of an incremental backup and the peak memory of the agent and the client.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"ha/commands/sandbox"
	"ha/lab/stage"
)

// Targets.
const (
	maxRatio     = 1.2 // of the pipeline's time
	maxIncrement = 3   // percent of the full backup
	maxMemory    = 200 // MB
)

// The values of -case.
const (
	caseCompare = "compare"
	caseFiles   = "files"
	caseLarge   = "large"
)

type options struct {
	which    string
	size     float64 // GB
	files    int
	large    float64 // GB
	keep     string
	loadOnly bool
	base     string
	binary   string
}

type bench struct {
	options
	mysqld    string
	dir       string // the sandbox, which -keep keeps
	work      string // backups, clones and restored data
	box       *sandbox.Sandbox
	recipient string
	missed    []string
}

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	var b bench
	flag.StringVar(&b.which, "case", caseCompare, "compare: times and sizes; files or large: the agent's memory with many files or one large file")
	flag.Float64Var(&b.size, "size", 5, "GB of sysbench data, for -case compare")
	flag.IntVar(&b.files, "files", 40_000, "number of tablespaces, for -case files")
	flag.Float64Var(&b.large, "large", 10, "size of the file in GB, for -case large")
	flag.StringVar(&b.keep, "keep", "", "directory in which the loaded data is kept, with a subdirectory for each case and size; later runs reuse it")
	flag.BoolVar(&b.loadOnly, "load-only", false, "load the data into -keep and measure nothing")
	flag.StringVar(&b.base, "base-address", "127.0.68.0", "base address of the sandbox")
	flag.StringVar(&b.binary, "ha", "", "path of ha; built if empty")
	flag.Parse()
	if err := b.check(); err != nil {
		return err
	}
	var err error
	b.work, err = os.MkdirTemp("", "ha-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(b.work)
	b.dir = b.path("sandbox")
	if b.keep != "" {
		b.dir, err = filepath.Abs(filepath.Join(b.keep, b.dataSet()))
		if err != nil {
			return err
		}
	}
	b.mysqld, err = sandbox.FindMysqld("", "ha")
	if err != nil {
		return err
	}
	if err := b.load(ctx); err != nil || b.loadOnly {
		return err
	}
	if err := b.measure(ctx); err != nil {
		return err
	}
	if len(b.missed) > 0 {
		return stage.Missed("missed targets: %s", strings.Join(b.missed, "; "))
	}
	fmt.Println("all targets are met")
	return nil
}

func (b *bench) check() error {
	switch {
	case b.dataSet() == "":
		return fmt.Errorf("unknown case %q: use %s, %s or %s", b.which, caseCompare, caseFiles, caseLarge)
	case b.size < 0.01 || b.files < 1 || b.large < 0.05:
		return errors.New("-size must be at least 0.01, -files at least 1, and -large at least 0.05")
	case b.loadOnly && b.keep == "":
		return errors.New("-load-only needs -keep")
	}
	for _, tool := range []string{"age", "zstd", "restic", "sysbench"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("%w; `scripts/deps.sh bench-backup` installs it", err)
		}
	}
	return nil
}

// dataSet names the data of the selected case. It is empty for an unknown case.
func (b *bench) dataSet() string {
	sizes := map[string]float64{caseCompare: b.size, caseFiles: float64(b.files), caseLarge: b.large}
	if n, ok := sizes[b.which]; ok {
		return fmt.Sprintf("%s-%g", b.which, n)
	}
	return ""
}

func (b *bench) measure(ctx context.Context) (err error) {
	if b.binary == "" {
		b.binary = b.path("ha")
		if err := stage.Build(ctx, b.binary, "ha"); err != nil {
			return err
		}
	}
	key, err := execute(ctx, b.binary, "backup", "keygen", b.path("key"))
	if err != nil {
		return err
	}
	b.recipient = strings.TrimSpace(string(key.stdout))
	defer func() { err = errors.Join(err, b.down(ctx)) }()
	if err := b.up(ctx); err != nil {
		return err
	}
	if b.which == caseCompare {
		return b.compare(ctx)
	}
	return b.scheduled(ctx)
}

func (b *bench) path(name string) string { return filepath.Join(b.work, name) }

// judge prints a result with its target, and records a miss.
func (b *bench) judge(what, result, target string, met bool) {
	verdict := "met"
	if !met {
		verdict = "MISSED"
		b.missed = append(b.missed, what)
	}
	fmt.Printf("%-52s %10s   %-14s %s\n", what, result, target, verdict)
}

// note prints a result that has no target.
func note(what, format string, args ...any) {
	fmt.Printf("%-52s %10s\n", what, fmt.Sprintf(format, args...))
}

func (b *bench) judgeMemory(what string, bytes int64) {
	b.judge("peak memory of "+what, fmt.Sprintf("%.0f MB", mb(bytes)), fmt.Sprintf("under %d MB", maxMemory), bytes > 0 && mb(bytes) < maxMemory)
}

func mb(bytes int64) float64 { return float64(bytes) / 1e6 }
