package sqlscan

import (
	"reflect"
	"slices"
	"testing"

	"ha/internal/sqllex"
)

var examples = map[string]Effects{
	"(select count(*) from t where a in (1))":  {Flags: Selects | UsesTables},
	"SELECT 'a@b\\'f(' /* @x */ -- g()\n # @y": {Flags: Selects},
	"SELECT 1--f()":                            {Flags: Selects | Opaque},
	"SELECT db.now()":                          {Flags: Selects | Opaque},
	"SELECT `f` /**/ (1)":                      {Flags: Selects | Opaque},
	"SELECT 'unterminated":                     {Flags: Selects | Opaque},
	"SELECT /*!80000 @a:= */ 1":                {Flags: Selects | UserVariables | Conditional},
	"INSERT INTO `db`.`t` (a) VALUES (NOW());": {Flags: Inserts | UsesTables},
	"BEGIN":                                           {},
	"BEGIN NOT ATOMIC END":                            {Flags: Opaque},
	"EXECUTE IMMEDIATE 'DO 1'":                        {Flags: Opaque},
	"SET STATEMENT a=1 FOR CALL p":                    {Flags: Opaque},
	"SELECT @@session.identity, LAST_INSERT_ID(1)":    {Flags: Selects | ReadsInsertID | SetsInsertID},
	"SELECT 1; SELECT FOUND_ROWS(), ROW_COUNT()":      {Flags: Selects | Conditional},
	"SELECT PREVIOUS VALUE FOR s":                     {Flags: Selects | ReadsLastValue},
	"FLUSH TABLES WITH READ LOCK":                     {Flags: BindsToServer},
	"DO get_lock('a', 0)":                             {Flags: Opaque, Locks: 1},
	"KILL QUERY 12":                                   {Kill: 12, KillAt: Span{Start: 11, End: 13}},
	"KILL 12 + 1":                                     {},
	"SET NAMES a COLLATE 'B'":                         {Flags: OnlySettings, Collation: "b"},
	"SET NAMES a COLLATE b, NAMES c":                  {Flags: OnlySettings},
	"SET a=1, session_track_schema=IF(1,0,0), b=2":    {Flags: OnlySettings, Trackers: []Span{{Start: 9, End: 39}}},
	"SET GLOBAL a=1, session_track_schema=0":          {Flags: OnlySettings},
	"DO 1; SET session_track_schema=0":                {Flags: Conditional | ChangesTrackers},
	"DROP TEMPORARY TABLE IF EXISTS a.`b`, c":         {Drops: []Object{{true, "a", "b"}, {true, "", "c"}}},
	"CREATE OR REPLACE TEMPORARY TABLE t (a CHAR(1))": {Flags: CreatesTable | Inserts | UsesTables, Creates: []Object{{true, "", "t"}}},
}

func TestScan(t *testing.T) {
	for sql, want := range examples {
		if got := Scan([]byte(sql), Mode{Sequences: true}); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", sql, got, want)
		}
	}
}

func TestModeDecidesWhereAStringEnds(t *testing.T) {
	for sql, mode := range map[string]sqllex.Mode{
		`SELECT '\', f() -- '`:      {NoBackslashEscapes: true},
		`SELECT 1 "\", f() -- "`:    {ANSIQuotes: true},
		"SELECT '\xbf\\', f() -- '": {DoubleByte: true},
	} {
		if Scan([]byte(sql), Mode{}).Has(Opaque) || !Scan([]byte(sql), Mode{Mode: mode}).Has(Opaque) {
			t.Errorf("%s: the call must be seen with %+v only", sql, mode)
		}
	}
}

// The places that the router rewrites lie inside the text and do not overlap.
func FuzzScan(f *testing.F) {
	for sql := range examples {
		f.Add([]byte(sql), false)
	}
	f.Fuzz(func(t *testing.T, sql []byte, other bool) {
		e, last := Scan(sql, Mode{Mode: sqllex.Mode{NoBackslashEscapes: other, ANSIQuotes: other, DoubleByte: other}, Sequences: other}), 0
		if e.Kill != 0 {
			e.Trackers = append(e.Trackers, e.KillAt)
		}
		for _, at := range e.Trackers {
			if at.Start < last || at.End <= at.Start || at.End > len(sql) {
				t.Fatalf("bad span in %+v", e)
			}
			last = at.End
		}
	})
}

func TestSwitches(t *testing.T) {
	mode := Mode{Switches: map[string]string{"unique_checks": "1", "sql_notes": "1"}}
	for sql, want := range map[string][]Switch{
		"SET unique_checks = 0, x = 1, @@SESSION.SQL_NOTES = on;": {{"unique_checks", "OFF"}, {"sql_notes", "ON"}},
		"SET `unique_checks` = TRUE":                              {{"unique_checks", "ON"}},
		"SET unique_checks = 1 - 1, sql_notes = DEFAULT":          {{"unique_checks", ""}, {"sql_notes", ""}},
		"SET GLOBAL unique_checks = 0, @sql_notes = 0":            nil,
		"UPDATE t SET unique_checks = 0":                          nil,
	} {
		if got := Scan([]byte(sql), mode).Switches; !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", sql, got, want)
		}
	}
}
