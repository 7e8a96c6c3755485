package process

import (
	"os"
	"slices"
	"testing"
)

func TestCommandLine(t *testing.T) {
	if args, err := CommandLine(os.Getpid()); err != nil || !slices.Equal(args, os.Args) {
		t.Errorf("this process: %q, %v", args, err)
	}
	if args, err := CommandLine(0); err == nil || args != nil {
		t.Errorf("no process: %q, %v", args, err)
	}
}
