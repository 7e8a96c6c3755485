package mysqlctl

import (
	"context"
	"fmt"
	"strings"

	"ha/mysqlctl/flavor"
)

// CloneLocal copies this server's own data into dataDir on its own disk: a
// consistent copy of all committed rows, while the server goes on, read-only or not,
// replicating or not. dataDir must not exist, and mysqld must be able to write to its
// parent. progress, if not nil, is called about every 200 ms.
//
// A clone that failed or was ended leaves its files: to remove them is the caller's.
// A server makes one clone at a time. MySQL has no throttle for it.
func (s *cloner) CloneLocal(ctx context.Context, dataDir string, progress func(CloneProgress)) error {
	fl := s.conn.lastInfo().Flavor
	if fl == nil || !fl.Has(flavor.CloneLoaded) {
		return fmt.Errorf("%w: the clone plugin is not loaded", ErrUnsupported)
	}
	p, err := s.conn.connected()
	if err != nil {
		return err
	}
	c, err := p.Get(ctx)
	if err != nil {
		return err
	}
	progress = s.withWork(ctx, c.ID, progress)
	done := make(chan error, 1)
	go func() {
		keep, err := s.conn.execOn(ctx, c, cloneGrace, fl.CloneLocal(dataDir))
		p.Put(c, keep)
		done <- err
	}()
	if err := s.watchClone(ctx, done, progress); err != nil {
		return fmt.Errorf("clone to %s: %w", dataDir, err)
	}
	return nil
}

// CopyOptions are what a server must be told to start on a copy of this one's data,
// as --name=value: mysqld refuses to start with other values than the data were made
// with.
func (s *cloner) CopyOptions(ctx context.Context) ([]string, error) {
	names := []string{"lower_case_table_names", "innodb_page_size", "innodb_data_file_path"}
	values := make([]string, len(names))
	dest := make([]any, len(names))
	for i := range values {
		dest[i] = &values[i]
	}
	if err := s.conn.readOne(ctx, dest, "SELECT @@global."+strings.Join(names, ", @@global.")); err != nil {
		return nil, err
	}
	for i, name := range names {
		values[i] = "--" + strings.ReplaceAll(name, "_", "-") + "=" + values[i]
	}
	return values, nil
}

// ForgetCluster removes from the data what names the cluster that they come from: the
// schema ha and the accounts of its replicas. It writes no GTID. It opens the server
// for a moment, and so is for one that nobody else can reach.
func (s *cloner) ForgetCluster(ctx context.Context) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	users, err := fl.ReplicationAccounts(ctx, s.conn.read, flavor.AllAccounts)
	if err != nil {
		return fmt.Errorf("forget cluster: %w", err)
	}
	statements := []string{"DROP DATABASE IF EXISTS ha"}
	for _, user := range users {
		statements = append(statements, "DROP USER IF EXISTS "+flavor.Quote(user)+"@'%'")
	}
	if err := s.conn.exec(ctx, fl.WriteOffline(statements)); err != nil {
		return fmt.Errorf("forget cluster: %w", err)
	}
	return nil
}
