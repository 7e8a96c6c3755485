package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	_ "github.com/go-sql-driver/mysql" // the driver for sql.Open
	"golang.org/x/sync/errgroup"

	"ha/commands/sandbox"
	"ha/lab/mycnf"
)

const (
	node       = "n1"
	schema     = "sbtest"
	tables     = 4
	rowBytes   = 240 // the space that a sysbench row takes on disk, with its index entry
	partitions = 200 // of one table
)

func (b *bench) nodeFile(name string) string { return filepath.Join(b.dir, node, name) }

func (b *bench) root() (*sql.DB, error) {
	return sql.Open("mysql", "root@unix("+b.nodeFile("mysqld.sock")+")/?interpolateParams=true")
}

func rowsPerTable(gb float64) int { return int(gb * 1e9 / rowBytes / tables) }

// load creates a stopped one-node sandbox with the data of the selected case, unless it exists.
func (b *bench) load(ctx context.Context) error {
	if _, err := sandbox.Open(b.dir); err == nil {
		fmt.Println("reusing the data in", b.dir)
		return nil
	}
	base, err := netip.ParseAddr(b.base)
	if err != nil || !base.IsLoopback() {
		return fmt.Errorf("-base-address: %q is not a loopback address", b.base)
	}
	if _, err := os.Stat(b.dir); err == nil {
		return fmt.Errorf("%s has no completely loaded data: remove it", b.dir)
	}
	if err := os.MkdirAll(b.nodeFile(""), 0o700); err != nil {
		return err
	}
	fmt.Println("loading the data")
	began := time.Now()
	if err := b.fillOffline(ctx); err != nil {
		return errors.Join(err, os.RemoveAll(b.dir))
	}
	fmt.Printf("the data was loaded in %.0f s\n", time.Since(began).Seconds())
	options, err := mycnf.Write(b.dir, "")
	if err != nil {
		return err
	}
	at := func(port uint16) string { return netip.AddrPortFrom(base.Next(), port).String() }
	text, err := json.Marshal(sandbox.Sandbox{
		Base: b.base, Port: sandbox.DefaultPort, MySQLPort: sandbox.DefaultMySQLPort, Mysqld: b.mysqld, DefaultsFile: options,
		Nodes: []sandbox.Node{{Name: node, Agent: at(sandbox.DefaultPort), MySQL: at(sandbox.DefaultMySQLPort)}},
	})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(b.dir, "sandbox.json"), text, 0o600)
}

// fillOffline loads the data through a mysqld that has no agent, binary log, redo log or doublewrite buffer.
func (b *bench) fillOffline(ctx context.Context) error {
	args := []string{
		"--no-defaults", "--datadir=" + b.nodeFile("data"), "--socket=" + b.nodeFile("mysqld.sock"), "--skip-networking", "--loose-mysqlx=OFF",
		"--skip-log-bin", "--performance-schema=OFF", "--innodb-doublewrite=OFF", "--innodb-flush-method=nosync",
		"--innodb-flush-log-at-trx-commit=0", "--innodb-buffer-pool-size=1G", "--loose-innodb-redo-log-capacity=48M", "--table-open-cache=400",
	}
	if os.Geteuid() == 0 {
		args = append(args, "--user=root")
	}
	if b.which == caseLarge { // later servers accept the file, because it is declared as auto-extending
		args = append(args, fmt.Sprintf("--innodb-data-file-path=ibdata1:%dM:autoextend", int64(b.large*1e9)>>20+1))
	}
	if _, err := execute(ctx, b.mysqld, append(slices.Clone(args), "--initialize-insecure")...); err != nil {
		return err
	}
	db, err := b.root()
	if err != nil {
		return err
	}
	defer db.Close()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if out, err := exec.CommandContext(ctx, b.mysqld, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("mysqld: %w: %s", err, out)
		}
		return nil
	})
	g.Go(func() error {
		if err := await(ctx, "mysqld", 2*time.Minute, func() (bool, error) { return db.PingContext(ctx) == nil, nil }); err != nil {
			return err
		}
		if err := execAll(ctx, db, "ALTER INSTANCE DISABLE INNODB REDO_LOG", "CREATE SCHEMA "+schema); err != nil {
			return err
		}
		if err := b.fill(ctx, db); err != nil {
			return err
		}
		return execAll(ctx, db, "ALTER INSTANCE ENABLE INNODB REDO_LOG", "SET GLOBAL innodb_fast_shutdown = 0", "SHUTDOWN")
	})
	return g.Wait()
}

func (b *bench) fill(ctx context.Context, db *sql.DB) error {
	switch b.which {
	case caseFiles:
		return b.createPartitions(ctx, db)
	case caseLarge:
		if err := execAll(ctx, db, "SET GLOBAL innodb_file_per_table = OFF"); err != nil {
			return err
		}
		return b.sysbench(ctx, b.large*largeRowShare)
	}
	return b.sysbench(ctx, b.size)
}

func (b *bench) sysbench(ctx context.Context, gb float64) error {
	_, err := execute(ctx, "sysbench", "oltp_read_write", "--db-driver=mysql", "--mysql-socket="+b.nodeFile("mysqld.sock"),
		"--mysql-user=root", "--mysql-db="+schema, "--auto-inc=off", fmt.Sprint("--tables=", tables), fmt.Sprint("--threads=", tables),
		fmt.Sprint("--table-size=", rowsPerTable(gb)), "prepare")
	return err
}

// createPartitions creates the tablespaces as partitions, which is much faster than creating tables.
func (b *bench) createPartitions(ctx context.Context, db *sql.DB) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(min(2*runtime.NumCPU(), 16))
	for have := 0; have < b.files; have += partitions {
		g.Go(func() error {
			return execAll(ctx, db, fmt.Sprintf("CREATE TABLE %s.t%d (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS %d",
				schema, have, min(partitions, b.files-have)))
		})
	}
	return g.Wait()
}

// execAll runs the statements in one session.
func execAll(ctx context.Context, db *sql.DB, statements ...string) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, s := range statements {
		if _, err := conn.ExecContext(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	return nil
}
