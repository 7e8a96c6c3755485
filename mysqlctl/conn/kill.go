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

// killBatch is how many sessions are killed per round trip. Using several connections would not be
// faster: the server spins until the killed thread has woken up.
const killBatch = 100

// KillSessions kills sessions, and ignores those that no longer exist.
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
			all = append(all, p.Flavor.KillStatement(id))
		}
		_, err = c.Conn.ExecContext(ctx, strings.Join(all, ";"))
		done := len(batch)
		if flavor.Is(err, flavor.NoSuchSession) { // the server skipped the rest of the batch
			done, err = unknownIndex(err, batch)+1, nil
		}
		if err != nil {
			err = fmt.Errorf("%d sessions of %d were not killed: %w", len(left), len(ids), err)
		}
		left = left[done:]
	}
	p.Put(c, err == nil)
	return err
}

var digits = regexp.MustCompile(`\d+`)

// unknownIndex returns the position in ids of the session that an "unknown thread id" error names, or 0.
// It looks only at the digits, because the message may be in any language.
func unknownIndex(err error, ids []uint64) int {
	if my, ok := errors.AsType[*mysql.MySQLError](err); ok {
		for _, text := range digits.FindAllString(my.Message, -1) {
			id, _ := strconv.ParseUint(text, 10, 64)
			if i := slices.Index(ids, id); i >= 0 {
				return i
			}
		}
	}
	return 0
}
