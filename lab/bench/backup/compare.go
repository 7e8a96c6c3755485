package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ha/xtra"
)

// The other tools' commands. They run in the work directory and end with their output on disk.
const (
	pipelineBackup  = `tar -C clone -c . | zstd -q -T0 | age -r "$RECIPIENT" >pipeline; sync pipeline`
	pipelineRestore = `mkdir restored; age -d -i key pipeline | zstd -q -d | tar -C restored -x; sync -f restored`
	resticBackup    = `restic -q backup clone; sync -f restic`
	resticRestore   = `restic -q restore latest --target restored; sync -f restored`
)

const (
	pageSize = 16 << 10
	// rowSpacing is more than the number of sysbench rows in a page, so rows this far apart are in different pages.
	rowSpacing = 100
)

// contender is what was measured of one tool.
type contender struct {
	backup, restore time.Duration
	stored          int64 // the size of the full backup
}

// compare measures the three tools on the same data.
func (b *bench) compare(ctx context.Context) error {
	pid, err := b.agentPID()
	if err != nil {
		return err
	}
	ha, opened, err := b.measureHA(ctx)
	if err != nil {
		return err
	}
	pipeline, err := b.measureTool(ctx, "pipeline", pipelineBackup, pipelineRestore)
	if err = errors.Join(err, os.RemoveAll(b.path("pipeline"))); err != nil {
		return err
	}
	target := fmt.Sprintf("at most %.1f", maxRatio)
	backups, restores := ratio(ha.backup, pipeline.backup), ratio(ha.restore, pipeline.restore)
	b.judge("backup without CLONE, ha / pipeline", fmt.Sprintf("%.2f", backups), target, backups <= maxRatio)
	b.judge("restore, ha / pipeline", fmt.Sprintf("%.2f", restores), target, restores <= maxRatio)
	note("restore without mysqld and sync, ha / pipeline", "%.2f", ratio(ha.restore-opened, pipeline.restore))
	if _, err := b.shell(ctx, "restic -q init"); err != nil {
		return err
	}
	restic, err := b.measureTool(ctx, "restic", resticBackup, resticRestore)
	if err != nil {
		return err
	}
	note("backup without CLONE, ha / restic", "%.2f", ratio(ha.backup, restic.backup))
	note("restore, ha / restic", "%.2f", ratio(ha.restore, restic.restore))
	note("restore without mysqld and sync, ha / restic", "%.2f", ratio(ha.restore-opened, restic.restore))
	if err := b.compareIncrements(ctx, ha.stored, restic.stored); err != nil {
		return err
	}
	b.judgeMemory("the agent", peakMemory(pid))
	return nil
}

func ratio[T ~int64](a, b T) float64 { return float64(a) / float64(b) }

// measureHA measures a full backup and its restore. opened is the restore's time from the start of the temporary mysqld.
func (b *bench) measureHA(ctx context.Context) (c contender, opened time.Duration, err error) {
	m, taken, err := b.takeBackup(ctx)
	if err != nil {
		return c, 0, err
	}
	cloning := m.Copied.Sub(m.Began)
	c.backup, c.stored = taken.took-cloning, m.Packed.Stored
	fmt.Printf("data: %.0f MB in %d files, MySQL %s\n", mb(m.Bytes), m.FileCount(), m.MySQL)
	fmt.Printf("ha: backup %.1f s plus %.1f s for CLONE, %.0f MB stored\n", c.backup.Seconds(), cloning.Seconds(), mb(c.stored))
	from := filepath.Join(b.path("backups"), m.Name)
	if err := warm(from); err != nil {
		return c, 0, err
	}
	config := fmt.Sprintf("listen = %q\nsecret_file = %q\ndata_dir = %q\n[mysql]\nmysqld = %q\ndata_dir = %q\n",
		b.box.Nodes[0].Agent, filepath.Join(b.dir, "secret"), b.path("restored/agent"), b.mysqld, b.path("restored/data"))
	if os.Geteuid() == 0 {
		config += "user = \"root\"\n"
	}
	if err := errors.Join(os.WriteFile(b.path("restore.toml"), []byte(config), 0o600), os.Mkdir(b.path("restored"), 0o700)); err != nil {
		return c, 0, err
	}
	restored, err := execute(ctx, b.binary, "restore", from, "--identity", b.path("key"), "--config", b.path("restore.toml"))
	if err != nil {
		return c, 0, err
	}
	if restored.opened == 0 {
		return c, 0, errors.New(`ha restore did not print the progress line "open"`)
	}
	c.restore = restored.took
	fmt.Printf("ha: restore %.1f s, of which %.1f s for the temporary mysqld and the final sync\n", c.restore.Seconds(), restored.opened.Seconds())
	b.judgeMemory("ha backup", taken.peak)
	b.judgeMemory("ha restore", restored.peak)
	return c, restored.opened, os.RemoveAll(b.path("restored"))
}

// takeBackup runs `ha backup`. It then waits until the donor has deleted its clone, which would slow the next measurement.
func (b *bench) takeBackup(ctx context.Context, more ...string) (m xtra.Manifest, r result, err error) {
	syscall.Sync()
	args := []string{"backup", "--config", b.box.ClientConfig(), "--to", b.path("backups"), "--recipient", b.recipient, "-o", "json"}
	if r, err = execute(ctx, b.binary, append(args, more...)...); err != nil {
		return m, r, err
	}
	if err := json.Unmarshal(r.stdout, &m); err != nil {
		return m, r, err
	}
	if m.Packed == nil || len(m.Packed.Recipients) == 0 {
		return m, r, errors.New("the backup is not encrypted")
	}
	return m, r, await(ctx, "the deletion of the donor's clone", 5*time.Minute, func() (bool, error) {
		left, err := filepath.Glob(b.nodeFile("data.*"))
		return len(left) == 0, err
	})
}

// measureTool measures another tool's full backup, which it writes to name in the work directory, and its restore.
func (b *bench) measureTool(ctx context.Context, name, backup, restore string) (c contender, err error) {
	c.backup, err = b.onClone(ctx, backup)
	if err != nil {
		return c, err
	}
	c.stored, err = treeSize(b.path(name))
	if err != nil {
		return c, err
	}
	if err := warm(b.path(name)); err != nil {
		return c, err
	}
	r, err := b.shell(ctx, restore)
	if err != nil {
		return c, err
	}
	c.restore = r.took
	fmt.Printf("%s: backup %.1f s, %.0f MB stored, restore %.1f s\n", name, c.backup.Seconds(), mb(c.stored), c.restore.Seconds())
	return c, os.RemoveAll(b.path("restored"))
}

// onClone times a script that reads a clone. The clone is new, like the one that ha reads, so the page cache is in the same state.
func (b *bench) onClone(ctx context.Context, script string) (time.Duration, error) {
	db, err := b.root()
	if err != nil {
		return 0, err
	}
	defer db.Close()
	syscall.Sync()
	if _, err := db.ExecContext(ctx, "CLONE LOCAL DATA DIRECTORY = ?", b.path("clone")); err != nil {
		return 0, fmt.Errorf("clone the data: %w", err)
	}
	r, err := b.shell(ctx, script)
	return r.took, errors.Join(err, os.RemoveAll(b.path("clone")))
}

// compareIncrements changes 1% of the pages and compares what ha and restic then add to their full backups.
func (b *bench) compareIncrements(ctx context.Context, haFull, resticFull int64) error {
	if err := b.changePages(ctx); err != nil {
		return err
	}
	m, r, err := b.takeBackup(ctx, "--incremental")
	if err != nil {
		return err
	}
	if m.Base() == "" {
		return errors.New("ha took a full backup instead of an incremental one")
	}
	fmt.Printf("ha: increment %.1f s without CLONE, %.1f MB stored\n", (r.took - m.Copied.Sub(m.Began)).Seconds(), mb(m.Packed.Stored))
	b.judgeMemory("ha backup --incremental", r.peak)
	share := 100 * ratio(m.Packed.Stored, haFull)
	b.judge("size of the increment / full backup", fmt.Sprintf("%.2f%%", share), fmt.Sprintf("at most %d%%", maxIncrement), share <= maxIncrement)
	took, err := b.onClone(ctx, resticBackup)
	if err != nil {
		return err
	}
	total, err := treeSize(b.path("restic"))
	if err != nil {
		return err
	}
	added := total - resticFull
	fmt.Printf("restic: increment %.1f s, %.1f MB stored\n", took.Seconds(), mb(added))
	b.judge("size of the increment, ha / restic", fmt.Sprintf("%.3f", ratio(m.Packed.Stored, added)), "under 1", m.Packed.Stored < added)
	return nil
}

// changePages updates one row in each of 1% of the tables' pages, chosen at random, and flushes those pages.
func (b *bench) changePages(ctx context.Context) error {
	size, err := treeSize(filepath.Join(b.nodeFile("data"), schema))
	if err != nil {
		return err
	}
	pages, slots := int(size/pageSize), rowsPerTable(b.size)/rowSpacing
	chosen := rand.Perm(tables * slots)[:pages/100]
	statements := []string{"BEGIN"}
	for _, n := range chosen {
		// The column has no index and keeps its length, so only the row's own page changes.
		statements = append(statements, fmt.Sprintf("UPDATE %s.sbtest%d SET c = CONCAT('%011d', SUBSTRING(c, 12)) WHERE id = %d",
			schema, n/slots+1, rand.Int64N(1e11), n%slots*rowSpacing+1))
	}
	var names []string
	for n := range tables {
		names = append(names, fmt.Sprintf("%s.sbtest%d", schema, n+1))
	}
	statements = append(statements, "COMMIT", "FLUSH TABLES "+strings.Join(names, ", ")+" FOR EXPORT", "UNLOCK TABLES")
	db, err := b.root()
	if err != nil {
		return err
	}
	defer db.Close()
	fmt.Printf("updating one row in %d of %d pages\n", len(chosen), pages)
	return execAll(ctx, db, statements...)
}
