// This file runs a script on the temporary server before the operator gets it. trial_setup.go prepares that server,
// and trial_rows.go judges the result.

package tablecopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"ha/internal/sqllex"
)

// Subject is a table that must be as before the mistake once the script has run.
type Subject struct {
	// Old is its definition before the mistake. Live is that on the primary, or nil if the script recreates the table.
	Old, Live *Table
	// Copy is the table on the primary from which the script takes rows or recreates the table, if it does.
	Copy          Name
	SchemaOptions string
	// Journal is nil unless the table was tracked, and Reversal is nil unless the script reverses that journal.
	Journal  *Journal
	Reversal *Reversal
	// Excluded is true if the report says that the script leaves out the whole table.
	Excluded bool

	before      fingerprint
	hasTriggers bool
}

// Trial is the test of a script. It changes the tables of the temporary server, and only reads from the primary.
type Trial struct {
	Temporary, Primary *Session
	Subjects           []*Subject
	Progress           func(detail string)

	hasTriggers bool
}

// Altered returns the tables that have changed so much since the mistake that the script does not fit their old
// definitions. If there are any, [Trial.Run] tests the same steps, written for the old definitions.
func (t *Trial) Altered() (tables []string) {
	for _, sub := range t.Subjects {
		inScript := sub.Reversal != nil || sub.Copy != Name{}
		if inScript && sub.Live != nil && !sub.Live.extends(sub.Old) {
			tables = append(tables, sub.Old.String())
		}
	}
	return tables
}

// Run returns [Unproven] unless the script gives all subjects their old rows, apart from those that it leaves out
// and accounts for. It completes the counts of each [Reversal].
func (t *Trial) Run(ctx context.Context, script string) error {
	err := t.run(ctx, script)
	var refusal *mysql.MySQLError
	if errors.As(err, &refusal) && ctx.Err() == nil {
		return Unproven(err.Error())
	}
	return err
}

func (t *Trial) run(ctx context.Context, script string) error {
	if err := t.setUp(ctx); err != nil {
		return fmt.Errorf("prepare the test of the SQL: %w", err)
	}
	forOldTables, err := t.rewrite(ctx)
	if err != nil {
		return err
	}
	if len(t.Altered()) > 0 {
		script = forOldTables
	}
	client, err := Open(ctx, t.Temporary.config)
	if err != nil {
		return err
	}
	defer client.Close()
	earlierLogs, err := logAsPrimary(ctx, client)
	if err != nil {
		return err
	}
	listed, err := t.execute(ctx, client, script)
	if err != nil {
		return fmt.Errorf("the SQL stops with an error: %w", err)
	}
	for _, sub := range t.Subjects {
		t.Progress("checking " + sub.Old.String())
		if err := t.judge(ctx, sub, listed[sub.Old.String()]); err != nil {
			return err
		}
	}
	return t.checkOtherTables(ctx, earlierLogs)
}

// rewrite writes the script again, for the temporary server's tables. Nobody has written to those since the mistake, so
// a row that seems to have changed again is one that the SQL cannot recognize.
func (t *Trial) rewrite(ctx context.Context) (string, error) {
	script := t.Temporary.NewScript()
	for _, sub := range t.Subjects {
		switch live := sub.Reversal; {
		case live != nil:
			r, err := t.Temporary.Review(ctx, sub.Journal, live.Journal, sub.Old)
			if err != nil {
				return "", err
			}
			if missed := r.Skipped + r.Undone; missed > 0 {
				return "", unproven("the SQL does not recognize %d of the %d changed rows of %s", missed, r.Changed(), sub.Old.Name)
			}
			r.settled = live.settled
			r.NoValue = live.NoValue
			r.HeldBack = live.HeldBack
			script.Reverse(r)
		case sub.Copy == Name{}:
		case sub.Live == nil:
			script.Recreate(sub.Old, sub.Copy, sub.SchemaOptions)
		default:
			d, err := t.Temporary.Compare(ctx, sub.Old, sub.Copy, sub.Old)
			if err != nil {
				return "", err
			}
			script.PutBack(sub.Old, d)
		}
	}
	script.HoldBack()
	return script.String(), nil
}

// execute runs a script, and counts the rows that it lists for each table.
func (t *Trial) execute(ctx context.Context, client *Session, script string) (map[string]int64, error) {
	listed := map[string]int64{}
	all := statements(script)
	var step string
	for i, statement := range all {
		if comment, found := strings.CutPrefix(statement, "-- "); found {
			step, _, _ = strings.Cut(comment, "\n")
		}
		t.Progress(fmt.Sprintf("statement %d of %d", i+1, len(all)))
		rows, err := client.c.QueryContext(ctx, statement)
		if err != nil && step != "" {
			return nil, fmt.Errorf("%w, in the step %q", err, step)
		}
		if err != nil {
			return nil, err
		}
		err = scan(rows, func(row [][]byte) error {
			listed[string(row[0])]++
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return listed, client.exec(ctx, "ROLLBACK") // as when the client exits
}

// statements splits a script as the mysql client does.
func statements(script string) (all []string) {
	text := []byte(script)
	for at, delimiter := 0, ";"; at < len(text); {
		l := sqllex.New(text[at:], sqllex.Mode{})
		token := l.Next()
		if token.Kind == sqllex.End {
			break
		}
		if token.Is("DELIMITER") {
			line, _, _ := strings.Cut(script[at+token.End:], "\n")
			delimiter = cmp.Or(strings.TrimSpace(line), delimiter)
			at += token.End + len(line)
			continue
		}
		for token.Kind != sqllex.End && !strings.HasPrefix(script[at+token.Start:], delimiter) {
			token = l.Next()
		}
		end := at + token.Start
		if token.Kind == sqllex.End {
			end = len(script)
		}
		all = append(all, strings.TrimSpace(script[at:end]))
		at = end + len(delimiter)
	}
	return all
}

// logAsPrimary begins a binary log for the client's changes, and returns the earlier logs. The log shows what triggers
// do. It also makes the server compute virtual columns, as the primary will, and that can fail. An open table may
// have cached such a value, so the tables are closed.
func logAsPrimary(ctx context.Context, client *Session) ([]string, error) {
	earlier, err := client.column(ctx, "SHOW BINARY LOGS")
	if err != nil {
		return nil, err
	}
	return earlier, client.exec(ctx, "FLUSH LOCAL TABLES", "FLUSH BINARY LOGS", "SET SESSION sql_log_bin = 1, binlog_row_image = 'FULL'")
}

// checkOtherTables fails if the script updated or deleted rows in a table that is no subject. It accepts inserts, as into
// an audit log.
func (t *Trial) checkOtherTables(ctx context.Context, earlierLogs []string) error {
	if !t.hasTriggers {
		return nil
	}
	logs, err := t.Temporary.column(ctx, "SHOW BINARY LOGS")
	if err != nil {
		return err
	}
	for _, log := range logs {
		if slices.Contains(earlierLogs, log) {
			continue
		}
		overwritten, err := t.Temporary.overwrittenIn(ctx, log)
		if err != nil {
			return err
		}
		for _, table := range overwritten {
			expected := slices.ContainsFunc(t.Subjects, func(sub *Subject) bool {
				return sub.Old.String() == table || sub.Reversal != nil && sub.Reversal.Journal.String() == table
			})
			if !expected {
				return unproven("the SQL fires triggers and changes rows of %s; if the mistake did too, name all tables with --table", table)
			}
		}
	}
	return nil
}

// overwrittenIn returns the tables in which a binary log updates or deletes rows.
func (s *Session) overwrittenIn(ctx context.Context, log string) (tables []string, err error) {
	rows, err := s.c.QueryContext(ctx, "SHOW BINLOG EVENTS IN '"+log+"'")
	if err != nil {
		return nil, err
	}
	byID := map[string]string{}
	err = scan(rows, func(event [][]byte) error {
		kind := string(event[2])
		id, rest, _ := strings.Cut(strings.TrimPrefix(string(event[5]), "table_id: "), " ")
		overwrites := strings.HasPrefix(kind, "Update_rows") || strings.HasPrefix(kind, "Delete_rows")
		if kind == "Table_map" {
			byID[id] = strings.TrimSuffix(strings.TrimPrefix(rest, "("), ")")
		} else if overwrites && !slices.Contains(tables, byID[id]) {
			tables = append(tables, byID[id])
		}
		return nil
	})
	return tables, err
}
