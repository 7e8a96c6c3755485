package memory

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRead(t *testing.T) {
	const host = 8 << 30
	for name, c := range map[string]struct {
		files map[string]string
		want  Amounts
	}{
		"no limit": {map[string]string{"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/memory.max": "max\n"}, Amounts{host, host / 2}},
		"a parent's limit": {map[string]string{
			"proc/self/cgroup":               "0::/a/b\n",
			"sys/fs/cgroup/a/memory.max":     "1000\n",
			"sys/fs/cgroup/a/memory.current": "900\n",
			"sys/fs/cgroup/a/memory.stat":    "anon 600\ninactive_file 300\n",
		}, Amounts{1000, 400}},
		"version 1 in a container": {map[string]string{
			"proc/self/cgroup":                           "3:cpu:/x\n2:memory:/not/mounted\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "1000\n",
			"sys/fs/cgroup/memory/memory.usage_in_bytes": "100\n",
		}, Amounts{1000, 900}},
	} {
		root := t.TempDir()
		c.files["proc/meminfo"] = "MemTotal: 8388608 kB\nMemAvailable: 4194304 kB\n"
		for file, content := range c.files {
			path := filepath.Join(root, file)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := Read(root); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
