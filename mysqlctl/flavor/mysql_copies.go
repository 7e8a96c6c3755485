package flavor

import (
	"context"

	"ha/mysqlctl/gtid"
)

func (mysqlGTIDs) CopyTool() string { return "xtrabackup" }

func (mysqlGTIDs) InitialGTIDs(gtid.Set) ([]string, error) { return nil, ErrUnsupported }

func (mysqlGTIDs) RollBackOption(string) string { return "" }

func (mysqlGTIDs) ExecutedAt(context.Context, Querier, string, int64) (gtid.Set, error) {
	return gtid.Set{}, ErrUnsupported
}

func (mysqlGTIDs) RecoverGTIDs() []string { return nil }
