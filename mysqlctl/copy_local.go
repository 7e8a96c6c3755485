package mysqlctl

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"ha/mysqlctl/flavor"
)

// CloneLocal makes a consistent copy of this server's committed data in dataDir while the server
// keeps running, in any role. dataDir must not exist, and mysqld must be able to write to its parent.
// progress, if not nil, is called about every 200 ms. The caller must remove the files of a failed or
// interrupted clone. A server runs one clone at a time, and MySQL cannot throttle a local one.
func (s *Cloner) CloneLocal(ctx context.Context, dataDir string, progress func(CloneProgress)) error {
	fl := s.conn.flavor()
	if !fl.Has(flavor.CloneLoaded) {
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
	if err := s.runClone(ctx, ctx, c, fl.CloneLocal(dataDir), progress); err != nil {
		return fmt.Errorf("clone to %s: %w", dataDir, err)
	}
	return nil
}

// Inspected returns the flavor and the version of the server that was started or adopted, which decide how it is copied.
func (s *Cloner) Inspected() flavor.Info { return s.conn.lastInfo() }

// CopyOptions returns the options, as --name=value, that mysqld needs to start on a clone of this
// server. They must have the values that the data directory was initialized with.
func (s *Cloner) CopyOptions(ctx context.Context) ([]string, error) {
	set, err := (&Monitor{conn: s.conn}).FixedOptions(ctx)
	var options []string
	for _, o := range slices.Sorted(maps.Values(set)) {
		options = append(options, string(o))
	}
	return options, err
}

// ForgetCluster drops ha's tables and the replication accounts without writing a GTID. It briefly
// makes the server writable, so use it only on a server that clients cannot reach.
func (s *Cloner) ForgetCluster(ctx context.Context) error {
	fl := s.conn.flavor()
	users, err := fl.ReplicationAccounts(ctx, s.conn.read, flavor.AllAccounts)
	if err != nil {
		return fmt.Errorf("drop ha's tables and the replication accounts: %w", err)
	}
	statements := []string{dropOwnTables(ctx, s.conn.read)}
	for _, user := range users {
		statements = append(statements, "DROP USER IF EXISTS "+flavor.Quote(user)+"@'%'")
	}
	if err := s.conn.exec(ctx, fl.WriteOffline(statements)); err != nil {
		return fmt.Errorf("drop ha's tables and the replication accounts: %w", err)
	}
	return nil
}
