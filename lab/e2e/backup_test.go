package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/backup"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// local runs a command that needs no agent and returns its exit code and output.
func (e *e2e) local(args ...string) (int, string) {
	e.Helper()
	ctx, cancel := context.WithTimeout(e.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, e.Binary, args...)
	out, err := cmd.CombinedOutput()
	if err != nil && cmd.ProcessState == nil {
		e.Fatalf("ha %v: %v\n%s", args, err, out)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// taken takes a backup into dir and returns its path.
func (e *e2e) taken(dir string, more ...string) (string, backup.Entry) {
	e.Helper()
	if code, out := e.try(append([]string{"backup", "--to", dir}, more...)...); code != 0 {
		e.Fatalf("backup: exit %d\n%s", code, out)
	}
	list := e.backups(dir)
	last := list[len(list)-1]
	if last.State != "whole" {
		e.Fatalf("the backup is %+v", last)
	}
	return filepath.Join(dir, last.Name), last
}

func (e *e2e) backups(dir string) []backup.Entry {
	e.Helper()
	list, err := backup.List(dir)
	if err != nil {
		e.Fatal(err)
	}
	return list
}

// noLeftover waits until no node has a copy of its data that was meant for a backup.
func (e *e2e) noLeftover() {
	e.Helper()
	e.eventually(30*time.Second, "the donors' copies are removed", func() (bool, string) {
		left, _ := filepath.Glob(filepath.Join(e.Sandbox.Dir, "*", "*.backup"))
		return len(left) == 0, strings.Join(left, " ")
	})
}

// A backup under load comes from a replica, matches its manifest and does not affect clients.
// A single flipped bit is detected.
func TestBackup(t *testing.T) {
	e := newE2E(t, "127.0.100.0")
	st := e.healthy()
	dir := filepath.Join(t.TempDir(), "backups")
	before := e.load.Count()
	path, b := e.taken(dir)
	if b.Donor == st.Primary || b.Cluster != st.Cluster || b.Bytes == 0 {
		t.Errorf("%+v", b)
	}
	if e.load.Count() <= before {
		t.Error("nothing was written meanwhile")
	}
	set, err := gtid.Parse(b.Executed)
	if err != nil || set.Count() < uint64(before) {
		t.Errorf("%d rows were there, and the backup has %s (%v)", before, b.Executed, err)
	}
	e.noLeftover()
	if code, out := e.local("backup", "verify", path); code != 0 || !strings.Contains(out, "is whole") {
		t.Errorf("verify: exit %d\n%s", code, out)
	}
	if code, out := e.local("backup", "delete", dir, "--keep", "1"); code != 0 || !strings.Contains(out, "nothing to delete") {
		t.Errorf("delete: exit %d\n%s", code, out)
	}
	name := filepath.Join(path, "data", systemFile(t))
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	one := make([]byte, 1)
	if _, err := f.ReadAt(one, 1<<20); err != nil {
		t.Fatal(err)
	}
	one[0] ^= 1
	if _, err := f.WriteAt(one, 1<<20); err != nil {
		t.Fatal(err)
	}
	f.Close()
	if code, out := e.local("backup", "verify", path); code != coded.ExitFailed || !strings.Contains(out, systemFile(t)+" differs") {
		t.Errorf("verify of a flipped bit: exit %d\n%s", code, out)
	}
	if code, out := e.try("backup", "--to", dir, "--from", "n9"); code != coded.ExitUsage {
		t.Errorf("from an unknown node: exit %d\n%s", code, out)
	}
	e.check()
}

// running is a backup that is being taken.
type running struct {
	e    *e2e
	cmd  *exec.Cmd
	said *bytes.Buffer
}

// begun starts a backup of n2 and returns when it reports phase: "copy", "prepare" or "send".
// An agent that has just started may still be cleaning up after its previous run.
func (e *e2e) begun(dir, phase string) running {
	e.Helper()
	var r running
	e.eventually(30*time.Second, "a backup that comes to "+phase, func() (bool, string) {
		var ok bool
		r, ok = e.begin(dir, phase)
		return ok, r.said.String()
	})
	return r
}

func (e *e2e) begin(dir, phase string) (r running, ok bool) {
	e.Helper()
	r = running{e, exec.Command(e.Binary, "backup", "--to", dir, "--from", "n2", "--throttle", "1MB", "--addr", e.Nodes[0].Agent, "--config", e.ClientConfig()), &bytes.Buffer{}}
	pipe, err := r.cmd.StderrPipe()
	if err == nil {
		err = r.cmd.Start()
	}
	if err != nil {
		e.Fatal(err)
	}
	e.Cleanup(func() { _ = r.cmd.Process.Kill() })
	for buf := make([]byte, 1024); !strings.Contains(r.said.String(), phase); {
		n, err := pipe.Read(buf)
		r.said.Write(buf[:n])
		if err != nil {
			if r.end() != coded.ExitBusy {
				e.Fatalf("the backup ended before %q: %s", phase, r.said)
			}
			return r, false
		}
	}
	go func() { _, _ = io.Copy(io.Discard, pipe) }()
	return r, true
}

// end waits for the backup and returns its exit code.
func (r running) end() int {
	r.e.Helper()
	done := make(chan struct{})
	go func() { _ = r.cmd.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(2 * time.Minute):
		r.e.Fatal("the backup does not end")
	}
	return r.cmd.ProcessState.ExitCode()
}

// An interrupted backup leaves nothing under a final name or on the donor, whichever process dies.
//
//ha:run mysql=long mariadb=long
//ha:run mysql=release suite=copies-all HA_COPIES=all
func TestBackupInterrupted(t *testing.T) {
	e := newE2E(t, "127.0.101.0")
	dir := filepath.Join(t.TempDir(), "backups")
	if st := e.healthy(); st.Primary == "n2" {
		if code, out := e.try("switchover", "--to", "n1"); code != 0 {
			t.Fatal(out)
		}
	}
	type interruption struct {
		name, phase string
		do          func(r running)
		code        int
	}
	all := []interruption{
		{"mysqld while it copies", "copy", func(running) { e.kill("n2", sandbox.KillMysqld) }, coded.ExitFailed},
		{"agent while it prepares", "prepare", func(running) { e.kill("n2", sandbox.KillAgent); e.start("n2") }, coded.ExitFailed},
		{"agent while it sends", "send", func(running) { e.kill("n2", sandbox.KillAgent); e.start("n2") }, coded.ExitFailed},
		{"Ctrl-C", "send", func(r running) { _ = r.cmd.Process.Signal(os.Interrupt) }, coded.ExitInterrupted},
		{"client", "send", func(r running) { _ = r.cmd.Process.Kill() }, -1}, // last, because it leaves files behind
	}
	if os.Getenv("HA_COPIES") != "all" {
		all = []interruption{all[0], all[1], all[4]}
	}
	for _, c := range all {
		e.healthy()
		r := e.begun(dir, c.phase)
		c.do(r)
		if code := r.end(); code != c.code {
			t.Errorf("%s: exit %d, want %d", c.name, code, c.code)
		}
		for _, b := range e.backups(dir) {
			if c.name != "client" || b.State != "partial" {
				t.Errorf("%s: left is %+v", c.name, b)
			}
		}
		e.noLeftover()
	}
	// The killed client's files are reported, and removed on request.
	if _, out := e.try("backup", "--to", dir); !strings.Contains(out, "is left over from an interrupted backup") {
		t.Errorf("the leftover is not reported:\n%s", out)
	}
	if code, out := e.local("backup", "delete", dir, "--keep", "1"); code != 0 || !strings.Contains(out, "never finished") {
		t.Errorf("delete: exit %d\n%s", code, out)
	}
	if list := e.backups(dir); len(list) != 1 || list[0].State != "whole" {
		t.Errorf("kept are %+v", list)
	}
	text, err := json.Marshal(e.backups(dir))
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s", text)
	e.check()
}
