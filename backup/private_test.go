package backup

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/temporary"
)

// The server was taken over with event_scheduler=OFF in its configuration, and ON by SET GLOBAL.
func TestInheritedSettingsDoNotOverrideThrowawayOptions(t *testing.T) {
	dir := t.TempDir()
	c, off := mysqltest.Config(t, dir), "OFF"
	c.Options = append(c.Options, "--event-scheduler=OFF")
	c.Inherited = []mysqlctl.Inherited{{Option: "--loose-event_scheduler=ON", Configured: &off, Dynamic: true}, {Option: "--wait-timeout=33"}}
	started, err := temporary.New(c, filepath.Join(dir, "copy"), filepath.Join(dir, "log"), ".trial", nil).Options.Started(t.Context())
	must(t, err)
	if slices.ContainsFunc(started.Args, func(arg string) bool { return strings.HasSuffix(arg, "scheduler=ON") }) || !slices.Contains(started.Args, "--wait-timeout=33") {
		t.Errorf("mysqld %s", started.Args)
	}
}

// rescueFiles returns the files that the server of a rescue creates next to those of the live server.
func rescueFiles(c mysqlctl.Config) []string {
	socket := temporary.Socket(c.Socket, ".rescue")
	return []string{socket, socket + ".lock", c.PidFile + ".rescue"}
}

func fileExists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// A rescue removes the files of its killed server, but not those of a running one.
func TestRescueRemovesServerFiles(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	dir := t.TempDir()
	c := mysqlctl.Config{DataDir: filepath.Join(dir, "data"), Socket: filepath.Join(dir, "sock"), PidFile: filepath.Join(dir, "pid")}
	server := exec.Command("/bin/sh", "-c", "echo; read line", "mysqld")
	stdin, err := server.StdinPipe()
	must(t, err)
	defer stdin.Close()
	stdout, err := server.StdoutPipe()
	must(t, err)
	must(t, server.Start())
	_, err = stdout.Read(make([]byte, 1)) // now its command line is in /proc
	must(t, err)
	for _, path := range rescueFiles(c) {
		must(t, os.WriteFile(path, []byte(strconv.Itoa(server.Process.Pid)+"\n"), 0o600))
	}
	for _, running := range []bool{true, false} {
		if !running {
			stdin.Close()
			_ = server.Wait()
		}
		r := &Restore{Server: c, From: endless{err: context.Canceled}.locations(), Backup: endlessBackup, Opened: func(Restored) error { return nil }}
		if _, err := r.Rescue(t.Context(), func(Progress) {}); !errors.Is(err, context.Canceled) {
			t.Fatalf("the rescue ended with %v", err)
		}
		for _, path := range rescueFiles(c) {
			if fileExists(path) != running {
				t.Errorf("the server is running: %t, but %s exists: %t", running, path, !running)
			}
		}
	}
}
