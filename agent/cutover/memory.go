// This file refuses a cutover that would leave the rows of MEMORY tables behind.

package cutover

import (
	"context"
	"slices"
	"strings"

	"ha/internal/coded"
	"ha/mysqlctl/memtable"
	"ha/mysqlctl/option"
)

// discardMemory is the name with which --discard accepts the loss of the rows of MEMORY tables.
const discardMemory = "memory_tables"

// memoryTables refuses if the external source has rows in a table that is a MEMORY table here. The takeover has emptied
// those, only a primary can refill them, and a comparison leaves them out.
func (c *cutoverCheck) memoryTables(ctx context.Context) error {
	tables, err := c.ownMemoryTables(ctx)
	if err != nil {
		return coded.Failed("list the MEMORY tables of %s: %w", c.Config.Name, err)
	}
	if c.external != nil {
		tables = slices.DeleteFunc(tables, func(t memtable.Table) bool {
			rows, err := c.external.Querier().Text(ctx, "SELECT 1 FROM "+t.Quoted()+" LIMIT 1")
			return err == nil && len(rows) == 0 // a table that cannot be read may have rows
		})
	}
	if len(tables) == 0 {
		return nil
	}
	names := strings.Join(memtable.QuotedNames(tables), ", ")
	accepted := slices.ContainsFunc(c.discard, func(name string) bool { return option.Name(name) == discardMemory })
	if accepted || c.external == nil {
		c.warn("the rows of MEMORY tables may be missing in the cluster: %s", names)
		return nil
	}
	return coded.Refused(coded.CodeSettingsLost, "the cluster may lack the rows that %s has in MEMORY tables: %s", c.address, names).
		WithHint("nothing has changed: accept the loss with --discard %s. To keep the rows, dump these tables first, "+
			"and load them on the new primary", discardMemory)
}

// ownMemoryTables lists this node's MEMORY tables without opening them.
func (c *cutoverCheck) ownMemoryTables(ctx context.Context) ([]memtable.Table, error) {
	r, err := c.own.Tables.Reader(ctx)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	var tables []memtable.Table
	err = r.Rows(ctx, func(v []string) { tables = append(tables, memtable.Table{Schema: v[0], Name: v[1]}) }, memtable.SelectAll)
	return tables, err
}
