package doctor

import (
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/internal/size"
	"ha/mysqlctl/process"
)

// fewFiles is the open files limit below which a server with many tables and connections may run out of files.
const fewFiles = 8000

// process checks mysqld's resource limits and swap use, and the kernel's features.
func (h *Host) process() (out []finding) {
	pid, _ := h.mysqld()
	files := h.openFiles(pid)
	if files < fewFiles {
		out = append(out, finding{
			code: coded.CodeLimits,
			text: fmt.Sprintf("mysqld can open only %d files", files),
			do:   "raise the open files limit with LimitNOFILE in the systemd unit, as ha.service does, or with ulimit -n",
		})
	}
	if !process.CanCloseSockets() {
		out = append(out, finding{
			code: coded.CodeSlowDisconnect,
			text: "the kernel lacks pidfd_getfd (Linux 5.6): " +
				"when this node stops being the primary, ha must disconnect each client with KILL, and any that it cannot kill within a second stay connected",
		})
	}
	if pid == 0 {
		return out
	}
	status := fmt.Sprintf("/proc/%d/status", pid)
	swapped, held := h.kilobytes(status, "VmSwap:"), h.kilobytes(status, "VmRSS:")
	if swapped > 256<<20 && swapped > (swapped+held)/10 {
		out = append(out, finding{
			code: coded.CodeSwapped,
			text: fmt.Sprintf("%s of mysqld's memory is in swap, and %s is resident: mysqld may stall for seconds and appear hung",
				size.Text(swapped), size.Text(held)),
		})
	}
	return out
}

// openFiles returns the open files limit of the running mysqld or, if there is none, this process's hard limit.
func (h *Host) openFiles(pid int) uint64 {
	for line := range strings.Lines(h.read(fmt.Sprintf("/proc/%d/limits", pid))) {
		if rest, ok := strings.CutPrefix(line, "Max open files"); ok && pid != 0 {
			if soft, err := strconv.ParseUint(strings.Fields(rest + " ?")[0], 10, 64); err == nil {
				return soft
			}
		}
	}
	var l unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l); err != nil {
		return fewFiles
	}
	return l.Max
}

// kilobytes finds a line like "VmSwap: 12 kB" in a /proc file and returns its value in bytes, or 0 if the line is missing.
func (h *Host) kilobytes(file, key string) int64 {
	for line := range strings.Lines(h.read(file)) {
		if rest, ok := strings.CutPrefix(line, key); ok {
			n, _ := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
			return n << 10
		}
	}
	return 0
}
