package load

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// Verdict is the result of checking the acknowledged rows.
type Verdict struct {
	Acked   int
	Missing map[string]int // rows that a server lacks, by its name
	Differs []string       // servers whose rows differ from the first server's
	Primaries
}

// OK reports whether nothing was lost.
func (v Verdict) OK() bool {
	for _, n := range v.Missing {
		if n > 0 {
			return false
		}
	}
	return len(v.Differs) == 0 && v.Primaries.OK()
}

// Lost is the greatest number of rows that one server lacks.
func (v Verdict) Lost() int { return slices.Max(append(slices.Collect(maps.Values(v.Missing)), 0)) }

func (v Verdict) String() string {
	s := fmt.Sprintf("%d rows acknowledged; missing:", v.Acked)
	for _, name := range slices.Sorted(maps.Keys(v.Missing)) {
		s += fmt.Sprintf(" %s %d", name, v.Missing[name])
	}
	if len(v.Differs) > 0 {
		s += fmt.Sprintf("; other contents than the first: %v", v.Differs)
	}
	return s + "; " + v.Primaries.String()
}

// Check waits up to bound for the servers to converge and compares their rows with acks, which
// must be in time order. The writers must have stopped. epochs is the number of epochs that began
// during the load, or -1 if unknown.
func Check(ctx context.Context, servers []Server, acks []Ack, epochs int, bound time.Duration) (Verdict, error) {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	var v Verdict
	if _, err := polltest.Until(ctx, bound, func() (err error) {
		if v, err = check(ctx, servers, acks, epochs); err == nil && !v.OK() {
			err = errors.New("the servers differ")
		}
		return err
	}); err == nil {
		return v, nil
	}
	// The last attempt gets its own timeout.
	last, stop := context.WithTimeout(context.WithoutCancel(ctx), 20*time.Second)
	defer stop()
	return check(last, servers, acks, epochs)
}

func check(ctx context.Context, servers []Server, acks []Ack, epochs int) (Verdict, error) {
	v := Verdict{Acked: len(acks), Missing: map[string]int{}, Primaries: primaries(servers, acks, epochs)}
	var first map[Row]bool
	for _, s := range servers {
		rows, err := read(ctx, s)
		if err != nil {
			return v, fmt.Errorf("read the rows of %s: %w", s.Name, err)
		}
		v.Missing[s.Name] = 0
		for _, a := range acks {
			if !rows[a.Row] {
				v.Missing[s.Name]++
			}
		}
		if first == nil {
			first = rows
		} else if !maps.Equal(first, rows) {
			v.Differs = append(v.Differs, s.Name)
		}
	}
	return v, nil
}

// AwaitCaughtUp waits until every server has all but the last few acknowledged rows.
func AwaitCaughtUp(ctx context.Context, servers []Server, l *Load) error {
	const few = 20
	for _, s := range servers {
		db, err := sql.Open("mysql", s.DSN)
		if err != nil {
			return err
		}
		defer db.Close()
		if _, err := polltest.Until(ctx, noLimit, func() error {
			acked := l.Count()
			var has int64
			err := db.QueryRowContext(ctx, "SELECT COUNT(*) FROM load_rows").Scan(&has)
			if err == nil && has+few >= acked {
				return nil
			}
			return errors.Join(fmt.Errorf("%s shows %d of %d rows", s.Name, has, acked), err)
		}); err != nil {
			return err
		}
	}
	return nil
}

// Executed returns the transactions that a server has executed.
func Executed(ctx context.Context, db *sql.DB) (gtid.Set, error) {
	var version, set string
	if err := db.QueryRowContext(ctx, "SELECT @@version").Scan(&version); err != nil {
		return gtid.Set{}, err
	}
	if err := db.QueryRowContext(ctx, mysqltest.ForVersion(version, "SELECT @@global.gtid_executed")).Scan(&set); err != nil {
		return gtid.Set{}, err
	}
	return gtid.Parse(set)
}

// AwaitExecuted waits up to 5 minutes until a replica has executed what its primary has now.
func AwaitExecuted(ctx context.Context, primary, replica *sql.DB) error {
	want, err := Executed(ctx, primary)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	var queryErr error // ends the wait
	_, err = polltest.Until(ctx, noLimit, polltest.Described(func() (bool, string) {
		var has gtid.Set
		has, queryErr = Executed(ctx, replica)
		return queryErr != nil || has.Contains(want), "transactions are missing"
	}))
	if err := errors.Join(err, queryErr); err != nil {
		return fmt.Errorf("wait until the replica has caught up: %w", err)
	}
	return nil
}

func read(ctx context.Context, s Server) (map[Row]bool, error) {
	db, err := sql.Open("mysql", s.DSN)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	rs, err := db.QueryContext(ctx, "SELECT writer, seq FROM load_rows")
	if err != nil {
		return nil, err
	}
	defer rs.Close()
	rows := map[Row]bool{}
	for rs.Next() {
		var r Row
		if err := rs.Scan(&r.Writer, &r.Seq); err != nil {
			return nil, err
		}
		rows[r] = true
	}
	return rows, rs.Err()
}
