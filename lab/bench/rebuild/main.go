// Command rebuild compares the duration of `ha rebuild` with a script that uses CLONE or mariadb-backup, and with a
// plain file copy. It also measures how a throttled rebuild and backup affect clients.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl/flavor"
)

// Performance targets.
const (
	wantRatio       = 0.9                    // of the script's speed
	wantRatioByTool = 1 / 1.1                // the same, if the script uses mariadb-backup
	wantGap         = 100 * time.Millisecond // without an acknowledged row
	wantShare       = 0.7                    // of the rows that are acknowledged without a rebuild
)

type options struct {
	size     float64 // GB
	rounds   int
	throttle string
	writers  int
	pace     time.Duration
	base     string
	binary   string
}

func main() { stage.Main(run) }

func run(ctx context.Context) error {
	var o options
	flag.Float64Var(&o.size, "size", 5, "GB of data")
	flag.IntVar(&o.rounds, "rounds", 3, "number of rounds without load; 0 skips this")
	flag.StringVar(&o.throttle, "throttle", "40MB", "rate limit of the rebuild and the backup under load; empty skips them")
	flag.IntVar(&o.writers, "writers", 4, "writers, under load")
	flag.DurationVar(&o.pace, "pace", 2*time.Millisecond, "time between two rows of a writer")
	flag.StringVar(&o.base, "base-address", "127.0.64.0", "base address of the sandbox; the script's server uses the next network")
	flag.StringVar(&o.binary, "ha", "", "path of ha; built if empty")
	flag.Parse()

	// Space for three nodes, a rebuild's clone, a backup and one more copy.
	if err := enoughRoom(os.TempDir(), int64(o.size*6.5e9)+4<<30); err != nil {
		return err
	}
	st, err := stage.Up(ctx, o.binary, o.base)
	if err != nil {
		return err
	}
	defer st.Down()
	if err := load.CreateTable(ctx, st.Servers); err != nil {
		return err
	}
	b := &bench{options: o, st: st}
	if err := b.fill(ctx); err != nil {
		return err
	}
	return errors.Join(b.quiet(ctx), b.loaded(ctx))
}

func enoughRoom(dir string, need int64) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return err
	}
	if free := int64(fs.Bavail) * fs.Bsize; free < need {
		return fmt.Errorf("%s has %d GB free, and this takes %d GB: free some space, set TMPDIR, or use less data (SIZE=)", dir, free>>30, need>>30)
	}
	return nil
}

type bench struct {
	options
	st *stage.Stage
}

func (b *bench) data(node string) string { return filepath.Join(b.st.NodeDir(node), "data") }

func (b *bench) fill(ctx context.Context) error {
	primary, err := b.st.Primary(ctx)
	if err != nil {
		return err
	}
	db, err := b.st.Root(primary)
	if err != nil {
		return err
	}
	defer db.Close()
	began := time.Now()
	if err := load.Fill(ctx, db, int(b.size*1000)); err != nil {
		return err
	}
	if err := b.well(ctx); err != nil {
		return err
	}
	fmt.Printf("%.1f GB of data were written in %.0f s\n", float64(dataSize(b.data(primary)))/1e9, time.Since(began).Seconds())
	return nil
}

func (b *bench) well(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	_, err := b.st.AwaitHealthy(ctx, nil)
	return err
}

// roles returns the node to rebuild, its donor and the primary.
func (b *bench) roles(ctx context.Context) (to, from, primary string, err error) {
	st, err := b.st.Status(ctx)
	if err != nil {
		return "", "", "", err
	}
	for _, n := range st.Nodes {
		switch {
		case n.Name == st.Primary:
		case to == "" && n.Name != st.Coordinator:
			to = n.Name
		default:
			from = n.Name
		}
	}
	return to, from, st.Primary, nil
}

// rebuild runs `ha rebuild` and returns the time until the node acknowledges again and has caught up.
func (b *bench) rebuild(ctx context.Context, to, primary string, more ...string) (time.Duration, error) {
	began := time.Now()
	args := append([]string{"rebuild", "--config", b.st.ClientConfig(), "--node", to, "--from", "best", "--wait", "30m"}, more...)
	out, err := exec.CommandContext(ctx, b.st.Binary, args...).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("ha %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	p, err := b.st.Root(primary)
	if err != nil {
		return 0, err
	}
	defer p.Close()
	r, err := b.st.Root(to)
	if err != nil {
		return 0, err
	}
	defer r.Close()
	err = load.AwaitExecuted(ctx, p, r)
	return time.Since(began), err
}

// quiet compares the three methods in turn, without load or throttle.
func (b *bench) quiet(ctx context.Context) error {
	if b.rounds == 0 {
		return nil
	}
	method, want := "CLONE, restart and CHANGE SOURCE", wantRatio
	if !b.st.Flavor.Has(flavor.Clone) {
		method, want = "mariadb-backup, start and CHANGE MASTER", wantRatioByTool
	}
	var ha, script, files []time.Duration
	for round := 1; round <= b.rounds; round++ {
		to, from, primary, err := b.roles(ctx)
		if err != nil {
			return err
		}
		var s, h time.Duration
		steps := []func() error{
			func() (err error) { s, err = b.script(ctx, from, primary); return err },
			func() (err error) { h, err = b.rebuild(ctx, to, primary); return err },
		}
		if round%2 == 0 { // the second method finds more files in the page cache
			slices.Reverse(steps)
		}
		for _, step := range steps {
			if err := step(); err != nil {
				return err
			}
			if err := b.well(ctx); err != nil {
				return err
			}
		}
		if err := b.same(ctx, to, primary); err != nil {
			return err
		}
		if err := b.cleaned(ctx, to); err != nil {
			return err
		}
		f, err := b.files(ctx, from)
		if err != nil {
			return fmt.Errorf("copy files: %w", err)
		}
		fmt.Printf("%d: ha rebuild %s; %s by a script %s; a copy of the files with cp %s\n", round, sec(h), method, sec(s), sec(f))
		ha = append(ha, h)
		script = append(script, s)
		files = append(files, f)
	}
	h, s, f := stage.Percentile(ha, 50), stage.Percentile(script, 50), stage.Percentile(files, 50)
	ratio := s.Seconds() / h.Seconds()
	fmt.Printf("from the start to lag 0, without load, median of %d: ha rebuild %s, script %s, files %s; ha has %.2f of the script's speed\n",
		b.rounds, sec(h), sec(s), sec(f), ratio)
	if ratio < want {
		return stage.Missed("too slow: %.2f of the script's speed, and the goal is %.2f", ratio, want)
	}
	return nil
}

// same checks that the nodes have the same rows.
func (b *bench) same(ctx context.Context, nodes ...string) error {
	var first string
	for i, n := range nodes {
		db, err := b.st.Root(n)
		if err != nil {
			return err
		}
		sum, err := load.FillSum(ctx, db)
		db.Close()
		if err != nil {
			return err
		}
		if i == 0 {
			first = sum
		} else if sum != first {
			return fmt.Errorf("%s has other rows than %s: %s, not %s", n, nodes[0], sum, first)
		}
	}
	return nil
}

// cleaned waits until the old data is deleted, so that the deletion does not slow the next round.
func (b *bench) cleaned(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		left, err := filepath.Glob(b.data(node) + ".*")
		if err != nil || len(left) == 0 {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("still there: %s", strings.Join(left, " "))
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func sec(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

func dataSize(dir string) (n int64) {
	_ = filepath.WalkDir(dir, func(_ string, d os.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && strings.HasSuffix(d.Name(), ".ibd") {
			if info, err := d.Info(); err == nil {
				n += info.Size()
			}
		}
		return nil
	})
	return n
}
