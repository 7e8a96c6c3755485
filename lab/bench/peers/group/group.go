// Package group runs three servers with MySQL Group Replication, for comparison.
package group

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/commands/sandbox"
	"ha/internal/wait"
	"ha/lab/bench/bare"
	"ha/lab/load"
)

// Tuned are the settings that detect a failed member soonest.
var Tuned = []string{"--loose-group-replication-member-expel-timeout=0", "--loose-group-replication-paxos-single-leader=ON",
	"--loose-group-replication-unreachable-majority-timeout=5"}

const (
	name        = "aaaaaaaa-aaaa-4aaa-8aaa-aaaaaaaaaaaa"
	port        = 33160
	joinTimeout = 2 * time.Minute
)

// Group is a running replication group.
type Group struct {
	Servers []*bare.Server
	dir     string
}

// New starts a group in the network that follows base, a sandbox's base address.
func New(ctx context.Context, base string, settings bare.Settings) (*Group, error) {
	dir, err := os.MkdirTemp("", "ha-group-")
	if err != nil {
		return nil, err
	}
	g := &Group{dir: dir}
	if err := g.start(ctx, base, settings); err != nil {
		g.Close()
		return nil, err
	}
	return g, nil
}

func (g *Group) start(ctx context.Context, base string, settings bare.Settings) error {
	template := filepath.Join(g.dir, "template")
	mysqld, err := bare.Template(ctx, template)
	if err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(template, "auto.cnf")); err != nil { // each has a server_uuid of its own
		return err
	}
	var ips, seeds []string
	for i := 1; i <= 3; i++ {
		ip, err := bare.Address(base, i)
		if err != nil {
			return err
		}
		ips, seeds = append(ips, ip), append(seeds, fmt.Sprintf("127.0.0.1:%d", port+i)) // Group Replication accepts only an interface's address
	}
	for i, ip := range ips {
		s := &bare.Server{
			Name:     fmt.Sprintf("g%d", i+1),
			Mysqld:   mysqld,
			Dir:      filepath.Join(g.dir, fmt.Sprintf("g%d", i+1)),
			IP:       ip,
			ID:       i + 1,
			Settings: settings,
		}
		s.Options = append([]string{"--super-read-only=ON", "--report-host=" + ip, "--plugin-load-add=group_replication.so",
			"--loose-group-replication-group-name=" + name, "--loose-group-replication-start-on-boot=OFF",
			"--loose-group-replication-local-address=" + seeds[i], "--loose-group-replication-group-seeds=" + strings.Join(seeds, ","),
			"--loose-group-replication-ip-allowlist=127.0.0.0/8", "--loose-group-replication-recovery-get-public-key=ON"}, settings.Options...)
		g.Servers = append(g.Servers, s)
		if err := errors.Join(os.MkdirAll(s.Dir, 0o700), sandbox.CopyData(template, s.Data())); err != nil {
			return err
		}
		if err := s.Start(ctx); err != nil {
			return err
		}
		err := s.Exec(ctx, "SET GLOBAL super_read_only=OFF", "SET sql_log_bin=0", "CREATE USER repl@'%' IDENTIFIED BY 'repl'",
			"GRANT REPLICATION SLAVE, BACKUP_ADMIN, GROUP_REPLICATION_STREAM, CONNECTION_ADMIN ON *.* TO repl@'%'", "SET sql_log_bin=1",
			"CHANGE REPLICATION SOURCE TO SOURCE_USER='repl', SOURCE_PASSWORD='repl' FOR CHANNEL 'group_replication_recovery'")
		if err == nil && i == 0 {
			err = s.Exec(ctx, "SET GLOBAL group_replication_bootstrap_group=ON", "START GROUP_REPLICATION", "SET GLOBAL group_replication_bootstrap_group=OFF",
				"CREATE DATABASE app", "CREATE USER app@'%' IDENTIFIED BY 'app'", "GRANT ALL ON app.* TO app@'%'")
		} else if err == nil {
			err = s.Exec(ctx, "START GROUP_REPLICATION")
		}
		if err != nil {
			return fmt.Errorf("%w\n%s", err, s.LogTail())
		}
	}
	return g.AwaitHealthy(ctx)
}

// Load returns the servers as targets for package load.
func (g *Group) Load() (servers []load.Server) {
	for _, s := range g.Servers {
		servers = append(servers, load.Server{Name: s.Name, DSN: fmt.Sprintf("app:app@tcp(%s:3306)/app?tls=preferred&timeout=2s", s.IP)})
	}
	return servers
}

// members returns the addresses of the online members and of the primary, as s sees them.
func (g *Group) members(ctx context.Context, s *bare.Server) (online []string, primary string, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	rows, err := s.DB.QueryContext(ctx, "SELECT MEMBER_HOST, MEMBER_STATE, MEMBER_ROLE FROM performance_schema.replication_group_members")
	if err != nil {
		return nil, "", err
	}
	defer rows.Close()
	for rows.Next() {
		var host, state, role string
		if err := rows.Scan(&host, &state, &role); err != nil {
			return nil, "", err
		}
		if state == "ONLINE" {
			online = append(online, host)
			if role == "PRIMARY" {
				primary = host
			}
		}
	}
	return online, primary, rows.Err()
}

// Primary returns the primary, or nil if no member knows one.
func (g *Group) Primary(ctx context.Context) *bare.Server {
	for _, s := range g.Servers {
		if online, primary, err := g.members(ctx, s); err == nil && len(online) > 1 {
			if i := slices.IndexFunc(g.Servers, func(o *bare.Server) bool { return o.IP == primary }); i >= 0 {
				return g.Servers[i]
			}
		}
	}
	return nil
}

// AwaitHealthy waits until all members are online.
func (g *Group) AwaitHealthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	for {
		whole := 0
		for _, s := range g.Servers {
			if online, _, err := g.members(ctx, s); err == nil && len(online) == len(g.Servers) {
				whole++
			}
		}
		if whole == len(g.Servers) {
			return nil
		}
		if err := wait.For(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("the group is incomplete: %w", err)
		}
	}
}

// Rejoin restarts a killed server and adds it to the group again.
func (g *Group) Rejoin(ctx context.Context, s *bare.Server) error {
	if err := s.Ended(ctx); err != nil {
		return err
	}
	if err := s.Start(ctx); err != nil {
		return err
	}
	return s.Exec(ctx, "START GROUP_REPLICATION")
}

// SwitchOver makes another member the primary.
func (g *Group) SwitchOver(ctx context.Context, old *bare.Server) error {
	for _, s := range g.Servers {
		if s != old {
			var said string
			return s.DB.QueryRowContext(ctx, "SELECT group_replication_set_as_primary(@@server_uuid)").Scan(&said)
		}
	}
	return errors.New("there is no other member")
}

// Close stops the servers and removes their files.
func (g *Group) Close() {
	for _, s := range slices.Backward(g.Servers) {
		s.Close()
	}
	os.RemoveAll(g.dir)
}
