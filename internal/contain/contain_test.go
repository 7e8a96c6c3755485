package contain

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

func newPart() *Part { return New("backups", slog.New(slog.DiscardHandler)) }

func TestPanicStopsOnlyThePart(t *testing.T) {
	for name, work := range map[string]func(context.Context) error{
		"in the work itself": func(context.Context) error { panic("boom") },
		"in a goroutine": func(ctx context.Context) error {
			var wg sync.WaitGroup
			wg.Go(Func(ctx, func() { panic("boom") }))
			wg.Wait()
			if ctx.Err() == nil {
				t.Error("the goroutine seems to have done its work")
			}
			return ctx.Err()
		},
		"in a goroutine with a result": func(ctx context.Context) error { return Err(ctx, func() error { panic("boom") })() },
	} {
		p := newPart()
		if err := p.Run(t.Context(), work); err != nil {
			t.Errorf("%s: the agent would stop with %v", name, err)
		}
		if err := p.Failure(); err == nil || !strings.Contains(err.Error(), "backups after a panic: boom") {
			t.Errorf("%s: %v", name, err)
		}
		if p.Call(func() { t.Errorf("%s: the stopped part was called", name) }) {
			t.Errorf("%s: the call counts as made", name)
		}
	}
}

func TestPanicInACallEndsTheWork(t *testing.T) {
	p, ended := newPart(), make(chan struct{})
	err := p.Run(t.Context(), func(ctx context.Context) error {
		go p.Call(func() { panic("boom") })
		<-ctx.Done()
		close(ended)
		return ctx.Err()
	})
	if <-ended; err != nil {
		t.Error(err)
	}
}

func TestErrorsAndOtherPanicsPass(t *testing.T) {
	failed := errors.New("failed")
	if err := newPart().Run(t.Context(), func(context.Context) error { return failed }); !errors.Is(err, failed) {
		t.Errorf("got %v", err)
	}
	if err := Err(t.Context(), func() error { panic("boom") })(); err == nil {
		t.Error("a panic outside a part counts as a success")
	}
	defer func() {
		if recover() == nil {
			t.Error("a panic of needed code was hidden")
		}
	}()
	_ = (*Part)(nil).Run(t.Context(), func(ctx context.Context) error { Func(ctx, func() { panic("boom") })(); return nil })
}

// uncontained counts the goroutines that contain their work on another line, or that only commands start.
var uncontained = map[string]int{"backup/donor_progress.go": 1, "backup/snapshot.go": 1, "backup/origin.go": 1}

func TestExpendableCodeContainsItsGoroutines(t *testing.T) {
	starts := regexp.MustCompile(`(?m)^\s*(go |\w+\.Go\().*`)
	t.Chdir("../..")
	for dir := range strings.FieldsSeq("agent/backups agent/binlogs agent/binlogs/purge agent/component agent/notify backup backup/archive backup/objects backup/pack backup/s3 backup/scheduler") {
		files, err := filepath.Glob(dir + "/*.go")
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: %d files, %v", dir, len(files), err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			allowed := uncontained[file]
			for _, line := range starts.FindAllString(string(text), -1) {
				if strings.HasSuffix(file, "_test.go") || strings.Contains(line, "contain.") {
					continue
				}
				if allowed--; allowed < 0 {
					t.Errorf("%s: a panic here ends the agent: %s", file, strings.TrimSpace(line))
				}
			}
		}
	}
}
