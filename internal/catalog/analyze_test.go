package catalog

import (
	"strings"
	"testing"
)

const lock = LeavesState | TakesLock

func define(kind Kind, name, text string) Definition {
	schema, name, _ := strings.Cut(name, ".")
	return Definition{Kind: kind, Schema: schema, Name: name, Text: text}
}

var others = []Definition{
	define(Function, "b.take", "() RETURN GET_LOCK('a', 0)"),
	define(Function, "a.pure", "(i INT) RETURN i"),
	define(Function, ".loadable", ""),
	define(Procedure, "a.run", "(s TEXT) EXECUTE IMMEDIATE s"),
	define(Procedure, "a.cycle", "() BEGIN CALL x(); DO ROW_COUNT(); END"),
	define(Package, "a.pack", "AS END"),
	define(Table, "a.old", "MyISAM"),
	define(Trigger, "a.counted", "SET @n = 1"),
	define(View, "a.above", "select `a`.`counted`.`i` from `a`.`counted`"),
	define(View, "b.taking", "select `take`()"),
}

func analyze(a *Analyzer, d Definition) Object {
	for _, o := range a.Analyze(append([]Definition{d}, others...)) {
		if o.Name == d.Name {
			return o
		}
	}
	return Object{}
}

func TestStatements(t *testing.T) {
	var a Analyzer
	for want, bodies := range map[Traits][]string{
		0: {
			"SELECT 1; DO FOUND_ROWS(), ROW_COUNT()", "DECLARE EXIT HANDLER FOR 1062 BEGIN DO 0; GET DIAGNOSTICS p = NUMBER; END",
			"SET p = 1, `Q` := pure(2)", "DECLARE i, j INT; SET j = IF(1, 2, 3), i = 1", "SELECT '@a', @@time_zone -- @b\n",
			"DECLARE s SET('a') CHARACTER SET latin1", "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'GET_LOCK(1)'",
			"SELECT commit, start, cycle FROM counted, above, old FOR UPDATE", "SELECT 1 FROM t LOCK IN SHARE MODE", "DO take()",
			"DECLARE i INT; DECLARE CONTINUE HANDLER FOR NOT FOUND SET i = 1", "IF REPLACE(p, 1, 2) = TRUNCATE(1, 1) THEN SET p = 1; END IF",
			"DECLARE i INT; CASE p WHEN 1 THEN SET i = CASE WHEN 1 THEN 2 END; END CASE; SET i = 1",
		},
		LeavesState: {
			"SET @a = 1", "SELECT 1 INTO @`a`", "DO @a", "SET p = 1, time_zone = 'UTC'", "SET @@p = 1", "SET SESSION p = 1", "SET NAMES latin1", "SET ROLE ALL",
			"BEGIN DECLARE timestamp INT; END; SET timestamp = 1", "DECLARE timestamp CURSOR FOR SELECT 1; SET timestamp = 1",
			"IF (SELECT 1 FOR UPDATE) THEN SET unique_checks = 0; END IF", "WHILE p DO SET unique_checks = 0; END WHILE",
			"DO RELEASE_LOCK('a')",
		},
		EndsTransaction: {"DECLARE EXIT HANDLER FOR SQLEXCEPTION ROLLBACK", "START TRANSACTION", "l: LOOP COMMIT; END LOOP"},
		Writes | ReadsDiagnostics: {"IF p THEN DELETE FROM t; END IF; DO ROW_COUNT()", "DELETE FROM t; DO FOUND_ROWS()",
			"DECLARE EXIT HANDLER FOR 1062 DELETE FROM t; DO ROW_COUNT()"},
		lock:                                    {"DO get_lock ('a', 0)", "DO `GET_LOCK`('a', 0)", "DO B.`Take`()", "SELECT * FROM b.taking", "DECLARE i INT DEFAULT b.take()", "SELECT .5, b.take()"},
		Writes:                                  {"UPDATE t SET a = 1, b = 2", "INSERT t SELECT * FROM old ON DUPLICATE KEY UPDATE a = 1", "DELETE FROM t WHERE i IN (SELECT i FROM counted)"},
		Writes | LeavesState:                    {"INSERT INTO counted (i) VALUES (1)", "UPDATE above SET i = 1", "DO NEXT VALUE FOR s", "WITH c AS (SELECT 1) DELETE FROM counted"},
		Writes | Nontransactional:               {"REPLACE old SET i = 1", "UPDATE (SELECT 1) d JOIN a.old SET i = 1", "SELECT 1 INTO OUTFILE 'f'"},
		Writes | Nontransactional | LeavesState: {"CREATE TEMPORARY TABLE t (i INT)", "TRUNCATE t"},
		ReadsInsertID:                           {"DO LAST_INSERT_ID()", "DO @@session.identity"},
		ReadsInsertID | LeavesState:             {"DO LAST_INSERT_ID(1)"},
		ReadsDiagnostics:                        {"CALL cycle", "GET DIAGNOSTICS p = NUMBER", "SHOW WARNINGS", "SELECT 1; DO @@warning_count"},
		unknown | BindsToServer:                 {"CALL pack.p", "DO a.pack.f()"},
		unknown:                                 {"CALL run('DO 1')", "DO loadable()", "DO 'unfinished", "SET STATEMENT a = 1 FOR DO 1"},
		Anything:                                {"PREPARE s FROM 'DO GET_LOCK(''a'', 0)'", "CALL run('DO b.take()')"},
	} {
		for _, body := range bodies {
			d := define(Procedure, "a.x", "CREATE DEFINER=`u`@`%` PROCEDURE `x`(p DECIMAL(1,1), OUT q INT) BEGIN "+body+"; END")
			if got := analyze(&a, d); got.OnRead != want || !got.Routine {
				t.Errorf("%s: got %+v, want %d", body, got, want)
			}
		}
	}
}

func TestDefinitions(t *testing.T) {
	for _, c := range []struct {
		Definition
		read, write Traits
	}{
		{Definition{Kind: Trigger, Text: "CREATE DEFINER=a@b TRIGGER t BEFORE UPDATE ON x FOR EACH ROW BEGIN SET NEW.a = 1; INSERT log SET a = OLD.a; END"}, 0, 0},
		{Definition{Kind: Trigger, Text: "CREATE TEMPORARY TABLE t (i INT)"}, 0, LeavesState | Nontransactional},
		{Definition{Kind: Trigger, Text: `DO '\', @a, \''`}, 0, 0},
		{Definition{Kind: Trigger, Text: `DO '\', @a, '\'`, SQLMode: "NO_BACKSLASH_ESCAPES"}, 0, LeavesState},
		{Definition{Kind: Trigger, Text: `DO "b"."take"()`, SQLMode: "ANSI_QUOTES"}, 0, lock},
		{Definition{Kind: Procedure, Text: "() AS BEGIN p; END", SQLMode: "ORACLE"}, unknown, 0},
		{Definition{Kind: Function, Text: "() AS $$ return 1 $$", Unreadable: true}, unknown, 0},
		{Definition{Kind: View, Text: "select 1 from `a`.`above` join `b`.`taking`"}, lock, LeavesState},
		{Definition{Kind: Default, Text: "nextval(`a`.`s`)"}, 0, LeavesState},
		{Definition{Kind: Table, Text: "InnoDB"}, 0, 0},
		{Definition{Kind: Table}, 0, Nontransactional},
	} {
		c.Schema, c.Name = "a", "x"
		if got := analyze(new(Analyzer), c.Definition); got.OnRead != c.read || got.OnWrite != c.write {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
