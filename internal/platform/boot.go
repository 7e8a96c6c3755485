package platform

import (
	"os"
	"strings"
)

// BootID returns the ID of the current boot of the host. It fails on other systems than Linux.
func BootID() (string, error) {
	text, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(text)), err
}
