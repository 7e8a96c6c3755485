package e2e

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/process"
)

// gauge is one resource of one process or directory.
type gauge struct {
	owner, name string
	noise       float64 // the growth that does not count as a leak
}

func (g gauge) String() string { return g.owner + ": " + g.name }

// usage has the samples of each gauge, oldest first.
type usage map[gauge][]float64

func (u usage) add(owner, name string, noise, value float64) {
	g := gauge{owner, name, noise}
	u[g] = append(u[g], value)
}

// floors returns the lowest sample in each sixth of the run. Garbage collections, backups and purges
// make a gauge rise and fall, but only a leak raises its floor.
func (u usage) floors(g gauge) (lowest [6]float64) {
	samples := u[g]
	for i := range lowest {
		from := i * len(samples) / len(lowest)
		lowest[i] = slices.Min(samples[from:max(from+1, (i+1)*len(samples)/len(lowest))])
	}
	return lowest
}

func (u usage) gauges() []gauge {
	return slices.SortedFunc(maps.Keys(u), func(a, b gauge) int { return cmp.Compare(a.String(), b.String()) })
}

// growing returns the gauges whose floor at the end is higher than it was up to the middle of the run.
func (u usage) growing() []gauge {
	return slices.DeleteFunc(u.gauges(), func(g gauge) bool {
		floors := u.floors(g)
		return floors[5] <= slices.Max(floors[:4])+g.noise
	})
}

func (u usage) String() string {
	var b strings.Builder
	b.WriteString("lowest value in each sixth of the run:\n")
	for _, g := range u.gauges() {
		fmt.Fprintf(&b, "%-36s %7.0f\n", g, u.floors(g))
	}
	return b.String()
}

//ha:run none=test
func TestUsageFindsOnlyLeaks(t *testing.T) {
	u := usage{}
	for i := range 600 {
		u.add("n1", "rises and falls", 5, float64(i%50))
		u.add("n1", "warms up", 5, float64(min(i, 200)))
		u.add("n1", "leaks", 5, float64(i%50+i/30))
	}
	if got := fmt.Sprint(u.growing()); got != "[n1: leaks]" {
		t.Errorf("growing: %s\n%s", got, u)
	}
}

// measure adds a sample of every gauge.
func (s *soak) measure(u usage) {
	for name, addr := range s.metrics {
		metric := s.scrape(addr)
		u.add(name, "goroutines", 10, metric("go_goroutines"))
		u.add(name, "open files", 10, metric("process_open_fds"))
		u.add(name, "heap, kB", 1024, metric("go_memstats_heap_alloc_bytes")/1024)
		u.add(name, "resident, MB", 10, metric("process_resident_memory_bytes")/(1<<20))
	}
	directory := func(owner, name, dir string, noiseKB float64) {
		files, kB := diskUsage(dir)
		u.add(owner, name+", files", 20, files)
		u.add(owner, name+", kB", noiseKB, kB)
	}
	for _, n := range s.Nodes {
		dir := filepath.Join(s.NodeDir(n.Name), "agent")
		directory(n.Name, "agent's directory", dir, 1024)
		_, kB := diskUsage(filepath.Join(dir, "raft.db"))
		u.add(n.Name, "raft.db, kB", 1024, kB)
	}
	for _, server := range s.Servers {
		directory(server.Name, "data directory", filepath.Join(s.NodeDir(server.Name), "data"), 2048)
		pid := process.ReadPIDFile(filepath.Join(s.NodeDir(server.Name), "mysqld.pid"))
		open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
		s.must(err)
		u.add(server.Name, "mysqld's open files", 10, float64(len(open)))
		used, err := stage.UsedBy(pid)
		s.must(err)
		u.add(server.Name, "mysqld's memory, MB", 64, float64(used.Own))
	}
	directory("n3", "archive", s.archiveDir, 2048)
	directory("n3", "backups", s.backupDir, 8192)
}

// scrape fetches a process's metrics, and returns a function that looks one up.
func (s *soak) scrape(addr string) func(name string) float64 {
	req, err := http.NewRequestWithContext(mysqltest.Ctx(s, routerTimeout), http.MethodGet, "http://"+addr+"/metrics", nil)
	s.must(err)
	req.Header.Set("Authorization", "Bearer "+soakToken)
	req.Close = true
	resp, err := new(http.Transport).RoundTrip(req)
	s.must(err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	s.must(err)
	return func(name string) (value float64) {
		_, rest, _ := strings.Cut(string(body), "\n"+name+" ")
		if _, err := fmt.Sscan(rest, &value); err != nil {
			s.Fatalf("%s has no metric %s: %s", addr, name, resp.Status)
		}
		return value
	}
}

// diskUsage counts the files under a path and the space that they take, without the application's tables.
func diskUsage(path string) (files, kB float64) {
	_ = filepath.Walk(path, func(_ string, info fs.FileInfo, _ error) error {
		if info == nil { // deleted meanwhile
			return nil
		}
		if info.IsDir() && info.Name() == "app" {
			return filepath.SkipDir
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			files++
			kB += float64(stat.Blocks) / 2
		}
		return nil
	})
	return files, kB
}
