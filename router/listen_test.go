package router

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyLocalAddressesByDefault(t *testing.T) {
	for address, local := range map[string]bool{
		"127.0.0.1:1": true, "127.9.9.9:1": true, "[::1]:1": true, "localhost:1": true, "/run/x.sock": true, "./x": true,
		":1": false, "0.0.0.0:1": false, "[::]:1": false, "192.0.2.1:1": false, "localhost.example:1": false,
	} {
		if err := checkAddress("--listen", address, false); (err == nil) != local {
			t.Errorf("%s: %v", address, err)
		}
		if err := checkAddress("--listen", address, true); err != nil {
			t.Errorf("%s with --allow-remote: %v", address, err)
		}
	}
}

func TestSocketFile(t *testing.T) {
	e := endpoint{flag: "--listen", address: filepath.Join(t.TempDir(), "s")}
	first, err := e.listen()
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(e.address); err != nil || info.Mode().Perm() != 0o666 {
		t.Errorf("other users cannot connect: %v, %v", info, err)
	}
	if _, err := e.listen(); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("a live socket: %v", err)
	}
	first.(*net.UnixListener).SetUnlinkOnClose(false)
	first.Close()
	second, err := e.listen()
	if err != nil {
		t.Fatalf("a stale socket: %v", err)
	}
	second.Close()
}

func TestFailedListenChangesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("file", []byte("data"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := listenAll([]endpoint{{address: "./socket"}, {address: "./file"}}); err == nil || !strings.Contains(err.Error(), "not a socket") {
		t.Errorf("got %v", err)
	}
	if text, _ := os.ReadFile("file"); string(text) != "data" {
		t.Error("the file was replaced")
	}
	if _, err := os.Stat("socket"); err == nil {
		t.Error("the first listener is still open")
	}
}
