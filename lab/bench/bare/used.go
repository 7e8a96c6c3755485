package bare

import (
	"fmt"
	"path/filepath"

	"ha/lab/stage"
)

// Used returns the resource usage of each program that manages the servers.
func (b *Cluster) Used() (map[string]stage.Used, error) {
	used := map[string]stage.Used{}
	count := map[string]int{}
	for _, p := range b.programs {
		u, err := stage.UsedBy(p.cmd.Process.Pid)
		if err != nil {
			return nil, err
		}
		name := filepath.Base(p.cmd.Path)
		count[name]++
		used[fmt.Sprintf("%s %d", name, count[name])] = u
	}
	return used, nil
}
