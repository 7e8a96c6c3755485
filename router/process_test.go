package router

import (
	"log/slog"
	"testing"
)

func TestConnectionLimit(t *testing.T) {
	const refused = 0
	for _, c := range []struct{ wanted, files, limit int }{
		{0, 524288, DefaultMaxConnections},
		{0, 1024, 384},
		{384, 1024, 384},
		{385, 1024, refused},
		{0, 100, refused},
	} {
		limit, err := connectionLimit(c.wanted, c.files, slog.New(slog.DiscardHandler))
		if limit != c.limit || (err != nil) != (c.limit == refused) {
			t.Errorf("%+v: got %d, %v", c, limit, err)
		}
	}
}
