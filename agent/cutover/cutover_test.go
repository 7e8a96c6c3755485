package cutover

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"ha/mysqlctl/gtid"
)

// committing is a source that commits a transaction some time after it has sent it.
type committing struct {
	had, has gtid.Set
	at       time.Time
}

func (c committing) Executed(context.Context) (gtid.Set, error) {
	if time.Now().Before(c.at) {
		return c.had, nil
	}
	return c.has, nil
}

// A replica may have a transaction that its source is still committing. That is not an errant transaction.
func TestSourceThatStillCommits(t *testing.T) {
	const uuid = "11111111-1111-1111-1111-111111111111"
	had, has := gtid.MustParse(uuid+":1-6"), gtid.MustParse(uuid+":1-7")
	for took, want := range map[time.Duration]bool{0: true, sourceBehind / 2: true, 2 * sourceBehind: false} {
		synctest.Test(t, func(t *testing.T) {
			own, err := missingAtSource(t.Context(), committing{had, has, time.Now().Add(took)}, has)
			if err != nil || own.IsEmpty() != want {
				t.Errorf("committed after %s: the source lacks %q, %v", took, own, err)
			}
		})
	}
}
