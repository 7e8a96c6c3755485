package mysqlctl

import (
	"context"

	"ha/mysqlctl/flavor"
)

// ConnectionUse is how many of max_connections are taken.
type ConnectionUse struct {
	Connected, Limit int64
	Refused          int64 // since the start of mysqld
}

// ConnectionUse reads how close the server is to refusing clients.
func (s *Monitor) ConnectionUse(ctx context.Context) (ConnectionUse, error) {
	counters, err := flavor.Querier(s.conn.read).Pairs(ctx,
		"SHOW GLOBAL STATUS WHERE Variable_name IN ('Threads_connected', 'Connection_errors_max_connections')")
	if err != nil {
		return ConnectionUse{}, err
	}
	limit, err := s.ReadVariable(ctx, "max_connections")
	return ConnectionUse{Connected: flavor.Number(counters["Threads_connected"]), Limit: flavor.Number(limit),
		Refused: flavor.Number(counters["Connection_errors_max_connections"])}, err
}
