package e2e

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
)

// rotate runs `ha secret rotate`. If killAt is set, it kills the command at a line with that prefix.
func (e *e2e) rotate(killAt string) (exit int, said string) {
	e.Helper()
	ctx, cancel := context.WithTimeout(e.Context(), 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, e.Binary, "secret", "rotate", "--config", e.ClientConfig())
	talk, err := cmd.StderrPipe()
	if err != nil {
		e.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		e.Fatal(err)
	}
	for lines := bufio.NewScanner(talk); lines.Scan(); {
		said += lines.Text() + "\n"
		if killAt != "" && strings.HasPrefix(lines.Text(), killAt) {
			_ = cmd.Process.Kill()
		}
	}
	var ended *exec.ExitError
	if err := cmd.Wait(); err != nil && !errors.As(err, &ended) {
		e.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), said
}

// Rotating the secret under load causes no failover, loses no agent and invalidates the old secret.
// A rotation does not start while an agent is down, and the next one completes an interrupted one.
func TestSecretRotate(t *testing.T) {
	e := newE2E(t, "127.0.69.0")
	before := e.healthy()
	file := filepath.Join(e.Sandbox.Dir, "secret")
	old, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	calm := e.calm(2 * time.Second)
	at := time.Now()
	if exit, said := e.rotate(""); exit != 0 || !strings.Contains(said, "3 of 3") {
		t.Fatalf("exit %d\n%s", exit, said)
	}
	calm.unnoticed("changing the secret", at)

	stale := filepath.Join(t.TempDir(), "stale.toml")
	text := "secret = \"" + strings.TrimSpace(string(old)) + "\"\njoin = [\"" + e.Nodes[0].Agent + "\"]\n"
	if err := os.WriteFile(stale, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), e.Binary, "status", "--config", stale).CombinedOutput()
	if coded.ExitCode(err) == 0 || !strings.Contains(string(out), "HA-WRONG-SECRET") {
		t.Errorf("with the old secret: %v\n%s", err, out)
	}

	var replica string
	for _, n := range before.Nodes {
		if n.Name != before.Primary {
			replica = n.Name
		}
	}
	was, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	e.kill(replica, sandbox.KillAgent)
	exit, said := e.rotate("")
	if now, err := os.ReadFile(file); exit != coded.ExitUnreachable || !strings.Contains(said, "the agent of "+replica+" does not answer") || err != nil || !bytes.Equal(now, was) {
		t.Errorf("with an agent down: exit %d, %v\n%s", exit, err, said)
	}
	e.start(replica)

	if exit, said := e.rotate("1 of 3"); exit != -1 {
		t.Errorf("it was to be killed: exit %d\n%s", exit, said)
	}
	e.kill(replica, sandbox.KillAgent)
	e.start(replica)
	e.healthy()
	if exit, said := e.rotate(""); exit != 0 {
		t.Fatalf("once more, after it was killed: exit %d\n%s", exit, said)
	}
	if now, err := os.ReadFile(file); err != nil || bytes.Equal(now, was) || strings.Count(string(now), "\n") != 1 {
		t.Errorf("afterwards the file holds %q, %v", now, err)
	}
	if now := e.healthy(); now.Epoch != before.Epoch || now.Primary != before.Primary {
		t.Errorf("epoch %d with %s became %d with %s", before.Epoch, before.Primary, now.Epoch, now.Primary)
	}
	e.check()
}
