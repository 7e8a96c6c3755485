package commands

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"ha/config"
)

// An unread log blocks no writer. Dropped lines are reported once reading resumes, and
// Close waits for the buffered lines.
func TestLogPipe(t *testing.T) {
	r, w := io.Pipe()
	log, flush := newLogger(w, config.Log{Level: "info"})
	for range logBufferLines + 100 { // the pipe is not read
		log.Info("hello")
	}
	lines := bufio.NewScanner(r)
	kept, reported := 0, false
	for !reported && lines.Scan() {
		reported = strings.Contains(lines.Text(), "lines were dropped")
		if !reported {
			kept++
		}
	}
	if kept < logBufferLines || kept > logBufferLines+1 { // one line was already being written
		t.Errorf("%d lines were kept", kept)
	}
	log.Info("the last one")
	go func() { flush(); w.Close() }()
	if !lines.Scan() || !strings.Contains(lines.Text(), "the last one") || lines.Scan() {
		t.Errorf("it ends with %q", lines.Text())
	}
	log.Info("too late") // must not panic or block
}

// The process survives the death of its log reader, but its children still die of SIGPIPE,
// as shell programs expect.
func TestLogSurvivesClosedPipe(t *testing.T) {
	if os.Getenv("HA_TEST_DEAF") != "" {
		defer catchSIGPIPE()()
		log, flush := newLogger(os.Stderr, config.Log{Level: "info"})
		for range 3 {
			log.Info("hello")
		}
		flush()
		err := exec.CommandContext(t.Context(), "/bin/sh", "-c", "kill -PIPE $$; exit 0").Run()
		var ended *exec.ExitError
		if !errors.As(err, &ended) || ended.Sys().(syscall.WaitStatus).Signal() != syscall.SIGPIPE {
			t.Fatalf("a child has another idea of SIGPIPE: %v", err)
		}
		return
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	defer w.Close()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestLogSurvivesClosedPipe$")
	cmd.Env = append(os.Environ(), "HA_TEST_DEAF=1")
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, w
	if err := cmd.Run(); err != nil {
		t.Errorf("%v: %s", err, &out)
	}
}
