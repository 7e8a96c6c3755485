// This file says which rows a history has at each moment.

package restores

import (
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"time"

	"ha/lab/load"
	"ha/mysqlctl/mysqltest"
)

// model has the acknowledged rows of one history.
type model []load.Ack

// compare returns an error unless rows are those of the moment at. Only a row that was being committed at that moment
// may be either present or absent. at must be a whole second, because MariaDB logs no fractions.
func (m model) compare(rows map[load.Row]bool, at time.Time) error {
	extra := maps.Clone(rows)
	for _, a := range m {
		if a.At.Before(at) && !rows[a.Row] {
			return fmt.Errorf("row %v is missing, although it was acknowledged at %s", a.Row, a.At.UTC())
		}
		if a.Sent.Before(at) {
			delete(extra, a.Row)
		}
	}
	if len(extra) > 0 {
		return fmt.Errorf("rows of a later time or of another history: %v", slices.Collect(maps.Keys(extra)))
	}
	return nil
}

// withUnanswered adds the rows of one writer that the cluster has committed although their OK never arrived.
func (m model) withUnanswered(committed map[load.Row]bool) (out model) {
	var last int64
	for _, a := range m {
		for last++; last < a.Row.Seq; last++ {
			if row := (load.Row{Writer: a.Row.Writer, Seq: last}); committed[row] {
				out = append(out, load.Ack{Row: row, Sent: a.First, At: a.At})
			}
		}
		out = append(out, a)
	}
	return out
}

func rootDSN(socket string) string { return "root@unix(" + socket + ")/" }

func (s *site) rowsAt(socket string) map[load.Row]bool {
	s.Helper()
	db, err := sql.Open(mysqltest.Driver, rootDSN(socket))
	s.must(err)
	defer db.Close()
	rows, err := db.QueryContext(s.ctx(), "SELECT writer, seq FROM app.load_rows")
	s.must(err)
	defer rows.Close()
	has := map[load.Row]bool{}
	for rows.Next() {
		var r load.Row
		s.must(rows.Scan(&r.Writer, &r.Seq))
		has[r] = true
	}
	s.must(rows.Err())
	return has
}

// nextSecond waits for the next whole second, and returns it.
func nextSecond() time.Time {
	next := time.Now().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(next))
	return next
}
