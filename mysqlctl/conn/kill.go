package conn

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"

	"ha/mysqlctl/flavor"
)

// killBatch is how many sessions one statement ends. More of our sessions would not be
// quicker: the server turns in a loop until the thread that is ended has woken up.
const killBatch = 100

// KillSessions ends sessions. Those that are gone already count as ended.
func (p *Pool) KillSessions(ctx context.Context, ids []uint64) error {
	if len(ids) == 0 {
		return nil
	}
	c, err := p.Get(ctx)
	if err != nil {
		return err
	}
	for left := ids; len(left) > 0 && err == nil; {
		batch := left[:min(killBatch, len(left))]
		var all []string
		for _, id := range batch {
			all = append(all, p.Flavor.Kill(id))
		}
		_, err = c.Conn.ExecContext(ctx, strings.Join(all, ";"))
		done := len(batch)
		if flavor.Is(err, flavor.NoSuchSession) { // the server has not looked at the rest of the statement
			done, err = unknown(err, batch)+1, nil
		}
		if err != nil {
			err = fmt.Errorf("%d sessions of %d are not ended: %w", len(left), len(ids), err)
		}
		left = left[done:]
	}
	p.Put(c, err == nil)
	return err
}

var digits = regexp.MustCompile(`\d+`)

// unknown is the place of the session that a NoSuchSession error names, in whatever language; the
// first if it names none.
func unknown(err error, ids []uint64) int {
	var my *mysql.MySQLError
	if errors.As(err, &my) {
		for _, text := range digits.FindAllString(my.Message, -1) {
			id, _ := strconv.ParseUint(text, 10, 64)
			if i := slices.Index(ids, id); i >= 0 {
				return i
			}
		}
	}
	return 0
}
