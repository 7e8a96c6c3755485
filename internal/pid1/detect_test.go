package pid1

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
)

func TestIsMain(t *testing.T) {
	const agent = 20
	for name, tc := range map[string]struct {
		init    string
		parents map[int]int // processes started in the order of their IDs
		want    bool
	}{
		"own init":              {"ha agent", map[int]int{agent: 1}, true},
		"docker --init":         {"/sbin/docker-init -- ha agent", map[int]int{agent: 1, 30: 1}, true},
		"script that uses exec": {"/usr/bin/tini -- start.sh", map[int]int{agent: 1}, true},
		"systemd":               {"/sbin/init", map[int]int{agent: 1}, false},
		"orphan of a sandbox":   {"/run/podman-init -- bash", map[int]int{2: 1, agent: 1}, false},
		"orphan under sleep":    {"sleep infinity", map[int]int{agent: 1}, false},
		"child of a test":       {"/sbin/docker-init -- go test", map[int]int{2: 1, agent: 2}, false},
		"docker exec":           {"ha agent", map[int]int{2: 1, agent: 0}, false},
	} {
		proc := fstest.MapFS{"1/cmdline": {Data: []byte(strings.ReplaceAll(tc.init, " ", "\x00"))}, "20/cmdline": {Data: []byte("ha\x00agent")}}
		for pid, parent := range tc.parents {
			proc[fmt.Sprint(pid, "/stat")] = &fstest.MapFile{Data: fmt.Appendf(nil, "%d (a) b) S %d%s %d", pid, parent, strings.Repeat(" 0", 17), pid)}
		}
		if got := isMain(proc, agent); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
