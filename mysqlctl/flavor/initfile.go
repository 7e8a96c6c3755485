package flavor

import "context"

// MarkInitDone is a statement for an init file. Its row has no effect, is not replicated, and lasts until mysqld exits.
const MarkInitDone = "INSERT INTO performance_schema.setup_objects VALUES ('EVENT', 'ha', 'init_file_done', 'NO', 'NO')"

// InitDone reports whether the server has run MarkInitDone.
func InitDone(ctx context.Context, q Querier) (done bool, err error) {
	err = q.One(ctx, []any{&done}, "SELECT COUNT(*) FROM performance_schema.setup_objects WHERE OBJECT_SCHEMA = 'ha' AND OBJECT_NAME = 'init_file_done'")
	return done, err
}
