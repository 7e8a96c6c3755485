package mysqlctl

import (
	"testing"
	"testing/synctest"
	"time"
)

// What came after the question is heard now; a clock that was set back says nothing.
func TestHeardInTheFuture(t *testing.T) {
	for age, want := range map[string]time.Duration{"2000": 2 * time.Millisecond, "-1": 0, "-2000": 0, "-3600000000": -1, "": -1} {
		if got := new(receiving).heard("place", row{"age": age}); got != want {
			t.Errorf("%q µs: %s, want %s", age, got, want)
		}
	}
}

// A receiver that has moved has done so now, unless the server says when.
func TestHeardWhereItMoved(t *testing.T) {
	for what, c := range map[string]struct {
		heard row
		want  time.Duration
	}{
		"a transaction has ended":        {row{"age": "700000", "whole": "1"}, 700 * time.Millisecond},
		"pieces of a long one come":      {row{"age": "700000", "whole": "0"}, 0},
		"it has attached to a source":    {row{"age": "9000000", "whole": "1"}, 0},
		"a heartbeat has come with them": {row{"age": "700000", "whole": "1", "beats": "1"}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r receiving
			r.heard("here", row{})
			time.Sleep(2 * time.Second)
			if got := r.heard("there", c.heard); got != c.want {
				t.Errorf("%s: %s, want %s", what, got, c.want)
			}
		})
	}
}
