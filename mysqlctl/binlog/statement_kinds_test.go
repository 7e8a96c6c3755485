package binlog

import "testing"

func TestKindsOfStatements(t *testing.T) {
	type kind struct{ noRow, recoverable, database bool }
	for statement, want := range map[string]kind{
		"":                              {},
		"/* c */ flush privileges":      {noRow: true},
		"ANALYZE /* c */ TABLE`t`":      {noRow: true},
		"ANALYZE DELETE FROM t":         {},
		"/*!99999 FLUSH */ DROP USER u": {},
		"ANALYZE /*!99999 TABLE */ DELETE FROM t":  {},
		"REPAIR TABLE t USE_FRM":                   {},
		"TRUNCATE TABLE t":                         {recoverable: true},
		"TRUNCATE TABLE t " + emptiedSuffix:        {noRow: true, recoverable: true},
		"CREATE OR REPLACE UNIQUE INDEX i ON t(v)": {recoverable: true},
		"DROP /*!99999 TABLE */ USER u":            {},
		"-- c\nCREATE DATABASE`d`":                 {recoverable: true, database: true},
		"/* c */ CREATE USER '*/ create schema '":  {},
	} {
		if got := (kind{changesNoRow(statement), recoverableDDL(statement), createsDatabase([]byte(statement))}); got != want {
			t.Errorf("%q: got %+v, want %+v", statement, got, want)
		}
	}
}

func TestPackageLoginIsNoOp(t *testing.T) {
	const alter = "ALTER USER 'debian-sys-maint'@'localhost' IDENTIFIED WITH "
	for statement, want := range map[string]bool{
		alter + "'auth_socket' AS 'root'":                                         true,
		alter + `'caching_sha2_password' AS '$A$005$,\'\\'`:                       true,
		alter + "'auth_socket' AS 'root','app'@'%' IDENTIFIED WITH 'auth_socket'": false,
		alter + "'auth_socket' ACCOUNT LOCK":                                      false,
		"ALTER USER 'app'@'localhost' IDENTIFIED WITH 'auth_socket'":              false,
	} {
		if isNoOp(statement) != want {
			t.Errorf("%s: want %v", statement, want)
		}
	}
}
