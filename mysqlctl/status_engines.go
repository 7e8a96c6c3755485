// This file finds storage engines that a server lacks although its data need them.

package mysqlctl

import (
	"context"

	"ha/mysqlctl/flavor"
)

// Engines returns the sorted storage engines that the server can use.
func (s *Monitor) Engines(ctx context.Context) ([]string, error) {
	return flavor.Column[string](ctx, s.conn.read, "SELECT UPPER(ENGINE) FROM information_schema.ENGINES WHERE SUPPORT IN ('YES', 'DEFAULT') ORDER BY 1")
}

// TablesWithoutEngine returns some of the tables whose storage engine the server cannot use. It may open every table.
func (s *Monitor) TablesWithoutEngine(ctx context.Context) ([]string, error) {
	return flavor.Column[string](ctx, s.conn.read, `SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) FROM information_schema.TABLES
 WHERE TABLE_TYPE <> 'VIEW' AND TABLE_SCHEMA NOT IN `+flavor.SystemSchemas+` AND (TABLE_COMMENT LIKE 'Unknown storage engine%'
 OR ENGINE NOT IN (SELECT ENGINE FROM information_schema.ENGINES WHERE SUPPORT IN ('YES', 'DEFAULT'))) LIMIT 3`)
}
