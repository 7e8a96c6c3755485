// Package statetest damages state files, for the tests of their readers. Start at [EachDamage].
package statetest

import (
	"os"
	"syscall"
	"testing"
)

func content(text string) func(string) error {
	return func(path string) error { return os.WriteFile(path, []byte(text), 0o600) }
}

var damages = map[string]func(path string) error{
	"empty":       content(""),
	"cut":         content(`{"epoch":3,"se`),
	"zeros":       content("\x00\x00\x00\x00"),
	"garbage":     content("\xff\xfe?"),
	"null":        content("null"),
	"directory":   func(path string) error { return os.Mkdir(path, 0o700) },
	"pipe":        func(path string) error { return syscall.Mkfifo(path, 0o600) },
	"broken link": func(path string) error { return os.Symlink(path+".gone", path) },
	"unreadable":  func(path string) error { return os.Symlink(path, path) }, // unlike a mode, a loop also stops root
}

// EachDamage runs a subtest for each kind of damage to the file at path, and removes the file afterwards.
func EachDamage(t *testing.T, path string, test func(t *testing.T)) {
	t.Helper()
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			if err := os.RemoveAll(path); err != nil {
				t.Fatal(err)
			}
			defer os.RemoveAll(path)
			if err := damage(path); err != nil {
				t.Fatal(err)
			}
			test(t)
		})
	}
}
