package mysql

import (
	"context"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

func (gtidsPart) CopyTool() string { return "xtrabackup" }

func (gtidsPart) InitialGTIDs(gtid.Set) ([]string, error) { return nil, flavor.ErrUnsupported }

func (gtidsPart) RollBackOption(string) string { return "" }

func (gtidsPart) ExecutedAt(context.Context, flavor.Querier, string, int64) (gtid.Set, error) {
	return gtid.Set{}, flavor.ErrUnsupported
}

func (gtidsPart) RecoverGTIDs() []string { return nil }
