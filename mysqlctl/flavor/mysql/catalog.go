package mysql

import (
	"context"
	"strings"

	"ha/mysqlctl/flavor"
)

// catalogPart needs SHOW CREATE, because information_schema drops the escapes from the strings in a body.
type catalogPart struct{ dialect }

func (catalogPart) Routines(ctx context.Context, q flavor.Querier) ([]flavor.Stored, error) {
	stored, err := flavor.ListStored(ctx, q, `SELECT ROUTINE_TYPE, ROUTINE_SCHEMA, ROUTINE_NAME, ROUTINE_DEFINITION, SQL_MODE,
 COALESCE(EXTERNAL_LANGUAGE, 'SQL') <> 'SQL', CREATED, ROUTINE_NAME FROM information_schema.ROUTINES WHERE ROUTINE_TYPE IN ('FUNCTION', 'PROCEDURE')`)
	if err != nil {
		return nil, err
	}
	loadable, err := flavor.ListStored(ctx, q, `SELECT 'FUNCTION', '', name, '', '', 1, '', '' FROM (SELECT CAST(name AS BINARY) name FROM mysql.func
 UNION SELECT CAST(UDF_NAME AS BINARY) FROM performance_schema.user_defined_functions) f`)
	return append(stored, loadable...), err
}

func (catalogPart) Triggers(ctx context.Context, q flavor.Querier) ([]flavor.Stored, error) {
	all, err := flavor.ListStored(ctx, q, `SELECT 'TRIGGER', TRIGGER_SCHEMA, EVENT_OBJECT_TABLE, ACTION_STATEMENT, SQL_MODE,
 (SELECT ENGINE FROM information_schema.TABLES WHERE TABLE_SCHEMA = TRIGGER_SCHEMA AND TABLE_NAME = EVENT_OBJECT_TABLE) <=> 'MEMORY',
 CREATED, TRIGGER_NAME FROM information_schema.TRIGGERS`)
	for i, s := range all {
		if s.Text != "" && !strings.ContainsAny(s.Text, "'\"`") {
			all[i].Show, all[i].Unreadable = "", false
		} else if s.Unreadable { // SHOW CREATE TRIGGER would open the MEMORY table
			all[i].Show = ""
		}
	}
	return all, err
}

func (d catalogPart) UnusualTables(ctx context.Context, q flavor.Querier) ([]flavor.Stored, error) {
	tables, err := flavor.ListStored(ctx, q, `SELECT 'TABLE', TABLE_SCHEMA, TABLE_NAME, ENGINE, '', 0, '', '' FROM information_schema.TABLES
 WHERE ENGINE <> 'InnoDB' AND TABLE_SCHEMA`+flavor.HasData)
	if err != nil || !d.atLeast(9, 7, 0) {
		return tables, err
	}
	// With enable_cascade_triggers, a foreign key acts like a trigger that changes the child table.
	cascades, err := flavor.ListStored(ctx, q, `SELECT 'TRIGGER', UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME,
 CONCAT('DELETE FROM "', REPLACE(CONSTRAINT_SCHEMA, '"', '""'), '"."', REPLACE(TABLE_NAME, '"', '""'), '"'), 'ANSI_QUOTES', 0, '', ''
 FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE UPDATE_RULE NOT IN ('RESTRICT', 'NO ACTION') OR DELETE_RULE NOT IN ('RESTRICT', 'NO ACTION')`)
	return append(tables, cascades...), err
}
