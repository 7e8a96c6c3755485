package sandbox

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// withScriptAsBinary returns a sandbox with one node that runs script instead of ha. After `exec /bin/sh "$@"`,
// the script's process has the command line of an agent.
func withScriptAsBinary(t *testing.T, script string) *Sandbox {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	s := &Sandbox{Dir: t.TempDir(), Binary: filepath.Join(t.TempDir(), "ha"), Nodes: []Node{{Name: "n1"}}}
	if err := errors.Join(
		os.Mkdir(s.NodeDir("n1"), 0o700),
		os.WriteFile(filepath.Join(s.NodeDir("n1"), "agent"), []byte("for i in $(seq 600); do sleep 0.05; done\n"), 0o600),
		os.WriteFile(s.Binary, []byte("#!/bin/sh\n"+script), 0o700),
	); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := s.Kill("n1", KillAgent); err != nil {
			t.Error(err)
		}
	})
	return s
}

func TestSlowlyStartingAgentHasNotExited(t *testing.T) {
	s := withScriptAsBinary(t, `sleep 0.7; exec /bin/sh "$@"`)
	if _, err := s.startAgent(s.Nodes[0]); err != nil {
		t.Fatal(err)
	}
	if err := s.checkExited(s.Nodes...); err != nil {
		t.Error(err)
	}
}

func TestImmediateExitQuotesTheLog(t *testing.T) {
	s := withScriptAsBinary(t, "echo bad configuration; exit 2")
	if _, err := s.startAgent(s.Nodes[0]); err != nil {
		t.Fatal(err)
	}
	if err := s.checkExited(s.Nodes...); err == nil || !strings.Contains(err.Error(), "bad configuration") {
		t.Errorf("got %v, want the agent's last message", err)
	}
}
