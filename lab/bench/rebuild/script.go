package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/commands/sandbox"
	"ha/lab/bench/bare"
	"ha/lab/load"
	"ha/mysqlctl/flavor"
)

// The script's accounts.
const (
	copyUser = "bench_copy"
	copyPass = "bench"
)

// script provisions an empty, running server by hand, without any safety checks: CLONE, restart,
// CHANGE REPLICATION SOURCE. It returns the time from CLONE to zero lag. Without CLONE, it uses mariadb-backup.
func (b *bench) script(ctx context.Context, donor, primary string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute)
	defer cancel()
	p, err := b.st.Root(primary)
	if err != nil {
		return 0, err
	}
	defer p.Close()
	for _, stmt := range []string{
		fmt.Sprintf("CREATE USER IF NOT EXISTS %s@'%%' IDENTIFIED BY '%s'", copyUser, copyPass),
		fmt.Sprintf("GRANT REPLICATION SLAVE, BACKUP_ADMIN ON *.* TO %s@'%%'", copyUser),
	} {
		if _, err := p.ExecContext(ctx, stmt); err != nil {
			return 0, fmt.Errorf("%s: %w", stmt, err)
		}
	}
	d, err := b.st.Root(donor)
	if err != nil {
		return 0, err
	}
	defer d.Close()
	if err := load.AwaitExecuted(ctx, p, d); err != nil {
		return 0, err
	}
	ip, err := bare.Address(b.base, 1)
	if err != nil {
		return 0, err
	}
	s := &bare.Server{Name: "the script's server", Mysqld: b.st.Mysqld, Dir: filepath.Join(b.st.Dir, "script"), IP: ip, ID: 4711}
	defer s.Close()

	from, err := b.st.Node(donor)
	if err != nil {
		return 0, err
	}
	source, err := b.st.Node(primary)
	if err != nil {
		return 0, err
	}
	if !b.st.Flavor.Has(flavor.Clone) {
		return b.byTool(ctx, s, donor, source.MySQL, p)
	}
	if err := startEmpty(ctx, s); err != nil {
		return 0, err
	}
	host, port, err := net.SplitHostPort(source.MySQL)
	if err != nil {
		return 0, err
	}
	donorHost, donorPort, err := net.SplitHostPort(from.MySQL)
	if err != nil {
		return 0, err
	}
	if err := s.Exec(ctx, "SET GLOBAL super_read_only=OFF",
		"SET GLOBAL read_only=OFF", fmt.Sprintf("SET GLOBAL clone_valid_donor_list='%s'", from.MySQL)); err != nil {
		return 0, err
	}
	began := time.Now()
	err = s.Exec(ctx, fmt.Sprintf("CLONE INSTANCE FROM %s@'%s':%s IDENTIFIED BY '%s' REQUIRE SSL", copyUser, donorHost, donorPort, copyPass))
	var done *mysql.MySQLError
	if !errors.As(err, &done) || done.Number != 3707 { // the clone succeeded, but mysqld cannot restart itself
		return 0, fmt.Errorf("clone: %w", err)
	}
	if err := s.Ended(ctx); err != nil {
		return 0, err
	}
	if err := s.Start(ctx); err != nil {
		return 0, err
	}
	if err := s.Exec(ctx,
		fmt.Sprintf("CHANGE REPLICATION SOURCE TO SOURCE_HOST='%s', SOURCE_PORT=%s, SOURCE_USER='%s', SOURCE_PASSWORD='%s', "+
			"SOURCE_AUTO_POSITION=1, SOURCE_SSL=1",
			host, port, copyUser, copyPass), "START REPLICA"); err != nil {
		return 0, err
	}
	err = load.AwaitExecuted(ctx, p, s.DB)
	return time.Since(began), err
}

// startEmpty starts a server on a new data directory.
func startEmpty(ctx context.Context, s *bare.Server) error {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	if err := sandbox.InitData(ctx, s.Mysqld, s.Data()); err != nil {
		return err
	}
	return s.Start(ctx)
}

// files copies a data directory with cp and syncs it. The copy is unusable; it only measures the disk.
func (b *bench) files(ctx context.Context, from string) (time.Duration, error) {
	to := filepath.Join(b.st.Dir, "files")
	defer os.RemoveAll(to)
	began := time.Now()
	if out, err := exec.CommandContext(ctx, "cp", "-r", b.data(from), to).CombinedOutput(); err != nil {
		return 0, fmt.Errorf("cp: %w: %s", err, out)
	}
	if out, err := exec.CommandContext(ctx, "sync", "-f", to).CombinedOutput(); err != nil {
		return 0, fmt.Errorf("sync: %w: %s", err, out)
	}
	return time.Since(began), nil
}
