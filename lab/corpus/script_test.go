package main

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestExcludedByLine(t *testing.T) {
	for line, excluded := range map[string]bool{
		"SELECT 1;":                             false,
		"# SET GLOBAL a = 1":                    false,
		"SET   Global a = 1;":                   true,
		"  --exec true":                         true,
		"EXECUTE p;":                            false,
		"connect (second,localhost,root,,);":    false,
		"connect (second,localhost,root,,,99);": true,
		"--connect second,localhost,ann":        true,
		"--remove_file $MYSQL_TMP_DIR/a.txt":    false,
		"--remove_file $MYSQL_TMP_DIR/../a.txt": true,
		"SELECT 1 INTO OUTFILE '/a';":           true,
	} {
		if reason := excludedByLine(line + "\n"); (reason != "") != excluded {
			t.Errorf("%s: the reason is %q", line, reason)
		}
	}
}

func TestLoad(t *testing.T) {
	const xa = "CREATE TABLE a (i INT);\nXA START 'x';\n\nDO 1;\n--source timed.inc\n"
	suite := fstest.MapFS{
		"t/plain.test":   {Data: []byte("--source include/have_it.inc\nsource include/db.inc;\nUSE test;")},
		"include/db.inc": {Data: []byte("CREATE DATABASE shop;")},
		"t/timed.inc":    {Data: []byte("--sleep 1")},
		"t/timed.test":   {Data: []byte(xa)},
		"t/xa.test":      {Data: []byte(xa)},
		"t/loop.test":    {Data: []byte("--source loop.test")},
	}
	for name, want := range map[string]string{
		"t/plain":    "CREATE DATABASE q001_shop;\nUSE q001;\n",
		"t/timed":    "depends on timing",
		"t/xa":       "CREATE TABLE a (i INT);\nXA START 'q001x';\n",
		"t/loop":     "includes a file that cannot be resolved",
		"t/xa_crash": "tests crashes or faults of the server",
	} {
		loaded := &test{name: name, schema: "q001"}
		reason := loaded.load(suite)
		if got := reason + loaded.script; got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

func TestKeepTables(t *testing.T) {
	for before, kept := range map[string]bool{
		"":                                    true,
		"--error 1051\n":                      false,
		"delimiter |;\n":                      false,
		"CREATE PROCEDURE p()\n":              false,
		"CREATE TEMPORARY TABLE a (i INT);\n": false,
	} {
		script := keepTables("INSERT INTO a VALUES (1);\n"+before+"DROP TABLE a;\n", "q001")
		if strings.Contains(script, "RENAME TABLE a TO q001_kept.") != kept {
			t.Errorf("kept should be %t:\n%s", kept, script)
		}
	}
}
