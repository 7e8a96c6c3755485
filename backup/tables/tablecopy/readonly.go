package tablecopy

import (
	"context"
	"errors"

	"ha/mysqlctl/flavor"
)

// Without super_read_only, root can write to a primary that a switchover has made read-only. That server would then
// have to be rebuilt, so the session checks read_only itself.

var errReadOnly = errors.New("the server is read-only")

// unlessReadOnly makes an INSERT fail with an overflow if read_only is set. Unlike a separate check it has no race,
// because read_only cannot be turned on while the statement runs.
const unlessReadOnly = " RETURNING ~0 + (" + flavor.ReadOnlyExpr + ")"

func (s *Session) isReadOnly(ctx context.Context) (bool, error) {
	n, err := s.count(ctx, flavor.ReadOnlyQuery)
	return n != 0, err
}

// Writable reports whether the session is still open and its server accepts writes.
func (s *Session) Writable(ctx context.Context) bool {
	readOnly, err := s.isReadOnly(ctx)
	return err == nil && !readOnly
}

// write runs statements that change the schema, unless the server is read-only.
func (s *Session) write(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		readOnly, err := s.isReadOnly(ctx)
		if err != nil {
			return err
		}
		if readOnly {
			return errReadOnly
		}
		if err := s.exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// insert runs an INSERT, unless the server is read-only.
func (s *Session) insert(ctx context.Context, statement string, values []any) error {
	if !s.flavor.Has(flavor.SuperReadOnly) {
		statement += unlessReadOnly
	}
	_, err := s.c.ExecContext(ctx, statement, values...)
	if err != nil {
		if readOnly, _ := s.isReadOnly(ctx); readOnly {
			return errReadOnly
		}
	}
	return err
}
