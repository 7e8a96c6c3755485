package process

import (
	"fmt"
	"os"
	"strings"
)

// CommandLine returns a process's program and arguments. It returns none for a process that is exiting.
func CommandLine(pid int) ([]string, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return SplitCommandLine(string(text)), err
}

// SplitCommandLine splits the contents of /proc/PID/cmdline.
func SplitCommandLine(text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(strings.TrimRight(text, "\x00"), "\x00")
}
