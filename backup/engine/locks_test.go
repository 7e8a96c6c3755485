package engine

import (
	"fmt"
	"testing"
)

func TestLocksFollowMessages(t *testing.T) {
	for release, lines := range map[string][]struct {
		text string
		want stage
	}{
		"before 10.11.8": {{"Acquiring BACKUP LOCKS...", blocksCommits}, {"Executing BACKUP STAGE END", blocksCommits}, {"All tables unlocked", unlocked}},
		"current": {
			{"Starting BACKUP STAGE START", unlocked}, {"Acquiring BACKUP LOCKS...", unlocked},
			{"Started BACKUP STAGE BLOCK_DDL", blocksDDL}, {"Finished BACKUP STAGE BLOCK_DDL", blocksDDL},
			{"Starting BACKUP STAGE BLOCK_COMMIT", blocksCommits}, {"Finishing BACKUP STAGE BLOCK_COMMIT", blocksCommits}, {"All tables unlocked", unlocked},
		},
	} {
		var l locks
		for _, line := range lines {
			before, since := l.stage, l.since
			fmt.Fprintln(&l, "[00] 2026-01-01 00:00:00", line.text)
			if l.stage != line.want || l.stage == before && !l.since.Equal(since) {
				t.Errorf("%s: after %q, stage %d since %s", release, line.text, l.stage, l.since)
			}
		}
	}
}
