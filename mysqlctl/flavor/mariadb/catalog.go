package mariadb

import (
	"context"
	"strings"

	"ha/internal/catalog"
	"ha/mysqlctl/flavor"
)

// In the UTF-8 copy of a body, quotes are doubled and backslashes escape nothing, except in N'...' strings.
const (
	rewrittenMode = "',NO_BACKSLASH_ESCAPES'"
	mixedEscapes  = ` REGEXP '(?s)\\b[Nn]''.*\\\\'`
)

type catalogs struct{}

func (catalogs) Routines(ctx context.Context, q flavor.Querier) ([]flavor.Stored, error) {
	return flavor.ListStored(ctx, q, `SELECT SUBSTRING_INDEX(type, ' ', 1), db, CAST(name AS BINARY),
 CONCAT('(', param_list, '\n) ', IF(character_set_client LIKE 'utf8%', body, body_utf8)),
 CONCAT(sql_mode, IF(character_set_client LIKE 'utf8%', '', `+rewrittenMode+`)),
 character_set_client NOT LIKE 'utf8%' AND COALESCE(body_utf8`+mixedEscapes+`, 1), created, ''
 FROM mysql.proc UNION ALL SELECT 'FUNCTION', '', name, '', '', 1, NULL, '' FROM mysql.func`)
}

func (catalogs) Triggers(ctx context.Context, q flavor.Querier) ([]flavor.Stored, error) {
	return flavor.ListStored(ctx, q, `SELECT 'TRIGGER', TRIGGER_SCHEMA, EVENT_OBJECT_TABLE, ACTION_STATEMENT,
 CONCAT(SQL_MODE, `+rewrittenMode+`), COALESCE(ACTION_STATEMENT`+mixedEscapes+`, 1), CREATED, ''
 FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA`+flavor.HasData)
}

func (catalogs) UnusualTables(ctx context.Context, q flavor.Querier) (tables []flavor.Stored, err error) {
	all, err := flavor.ListStored(ctx, q, `SELECT TABLE_TYPE, TABLE_SCHEMA, TABLE_NAME, ENGINE, '', 0, '', '' FROM information_schema.TABLES
 WHERE (NOT ENGINE <=> 'InnoDB' OR TABLE_TYPE = 'SEQUENCE') AND TABLE_SCHEMA`+flavor.HasData)
	views, sequences := []string{"''"}, false
	for _, s := range all {
		if s.Kind == catalog.View {
			views = append(views, flavor.Quote(s.Schema+"."+s.Name))
			continue
		}
		sequences = sequences || s.Kind == "SEQUENCE"
		s.Kind = catalog.Table
		tables = append(tables, s)
	}
	if !sequences {
		return tables, err
	}
	// Listing the columns of a view would open its tables.
	defaults, err := flavor.ListStored(ctx, q, `SELECT 'DEFAULT', TABLE_SCHEMA, TABLE_NAME, COLUMN_DEFAULT, 'ANSI_QUOTES', 0, '', ''
 FROM information_schema.COLUMNS WHERE COLUMN_DEFAULT LIKE '%val(%' AND TABLE_SCHEMA`+flavor.HasData+`
 AND BINARY CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) NOT IN (`+strings.Join(views, ", ")+")")
	return append(tables, defaults...), err
}
