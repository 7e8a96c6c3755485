package doctor

// ExistingMysqld looks for a mysqld on this host's data directory, and reports whether an agent started it.
func (h *Host) ExistingMysqld() (pid int, unit string, ours bool) {
	pid, ours = h.mysqld()
	if pid == 0 {
		return 0, "", false
	}
	return pid, h.unitOf(pid), ours
}
