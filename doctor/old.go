package doctor

// Old is a mysqld on this host's data that no agent has started.
func (h *Host) Old() (pid int, unit string, ours bool) {
	pid, ours = h.mysqld()
	if pid == 0 {
		return 0, "", false
	}
	return pid, h.unitOf(pid), ours
}
