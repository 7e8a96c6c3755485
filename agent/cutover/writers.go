// This file refuses a cutover while Galera peers or accounts that ignore read_only can write to the source.

package cutover

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"ha/internal/coded"
	"ha/mysqlctl/external"
	"ha/mysqlctl/gtid"
)

// otherWriters refuses if making the external source read-only would not stop all writes to its data.
func (c *cutoverCheck) otherWriters(ctx context.Context) error {
	switch err := c.external.CheckAlone(ctx); {
	case errors.Is(err, external.ErrGaleraPeers):
		return coded.Refused(coded.CodeNotReady, "%s: %w", c.address, err).
			WithHint("nothing has changed: send all clients to this node, shut the other nodes down cleanly, disable their services, and try again")
	case err != nil:
		return coded.Failed("read the Galera status of %s: %w", c.address, err)
	}
	missing, err := c.external.MissingPrivileges(ctx, c.external.ReadOnlyRules().Privileges...)
	if err != nil {
		return coded.Failed("read the account's privileges on %s: %w", c.address, err)
	}
	if len(missing) > 0 {
		return coded.Refused(coded.CodeNotReady,
			"the account lacks privileges that it needs to stop the writes on %s: %s", c.address, strings.Join(missing, ", ")).
			WithHint("grant them ON *.*, or name another account with --user")
	}
	exempt, err := c.external.ExemptAccounts(ctx)
	if err != nil {
		return coded.Failed("read the accounts of %s: %w", c.address, err)
	}
	if len(exempt) > 0 {
		return coded.Refused(coded.CodeNotReady, "these accounts could still write to %s while it is read-only: %s", c.address, strings.Join(exempt, ", ")).
			WithHint("nothing has changed: on the server that accepts writes, run REVOKE READ_ONLY ADMIN ON *.* FROM %s (or from its role), "+
				"or lock or drop the account; do the same for each, and try again", exempt[0])
	}
	monitor, err := c.external.MaxScale(ctx)
	if err != nil {
		return coded.Failed("read the sessions of %s: %w", c.address, err)
	}
	if monitor != "" {
		c.warn("MaxScale monitors %s (%s); these settings of its monitor must stay off: %s", c.address, monitor, external.MaxScaleSettings)
	}
	return nil
}

// confirmFinal returns an error unless the source is still read-only, has no Galera peers, and has committed
// nothing after last.
func confirmFinal(ctx context.Context, f *external.Server, last gtid.Set) error {
	if err := f.CheckAlone(ctx); err != nil {
		return err
	}
	closed, err := f.IsReadOnly(ctx)
	if err != nil {
		return err
	}
	if !closed {
		return errors.New("another session has made it writable again")
	}
	now, err := f.Executed(ctx)
	if more := now.Beyond(last); err == nil && !more.IsEmpty() {
		return fmt.Errorf("it has committed %s while it was read-only", more)
	}
	return err
}
