package plan

import (
	"testing"
	"time"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

func TestStops(t *testing.T) {
	mysql := binlog.TxHeader{UUID: "3e11fa47-71ca-11e1-9e33-c80aa9429562"}
	mariaDB := binlog.TxHeader{UUID: gtid.DomainGTID{ServerID: 1, Number: 1}.Alone().UUIDs()[0], Tag: "d0"}
	limit := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name    string
		header  binlog.TxHeader
		seconds []float64 // after the limit; each transaction has its own log
		refused bool
	}{
		{"in order", mysql, []float64{-1, 0, 0, 1}, false},
		{"half a second ahead", mysql, []float64{-1, 0.3, -0.2, 1}, true},
		{"concurrent statements", mariaDB, []float64{-1, 0, -1, 0, 1, 0}, false},
		{"30 seconds ahead", mariaDB, []float64{-9, 25, -4, 1}, true},
		{"only the last commit was ahead", mariaDB, []float64{-9, 25, 1}, true},
		{"a step after many overlaps", mariaDB, []float64{0, -1, 0, -1, 0, -1, 0, 20, -10}, true},
		{"long statements at other times", mariaDB, []float64{-2, -20, 0, 30, 5}, false},
		{"a backdated commit on the next day", mariaDB, []float64{-1, 0, 86400, -10}, false},
	} {
		var stops Stops
		for _, offset := range c.seconds {
			c.header.Number++
			c.header.At = limit.Add(time.Duration(offset * float64(time.Second)))
			if !stops.Skip([]binlog.Run{{From: c.header.At, To: c.header.At}}, limit) {
				stops.Add(c.header, limit)
			}
		}
		if err := stops.Check(limit); (err != nil) != c.refused || c.refused && len(stops.Candidates) < 2 {
			t.Errorf("%s: got %v with the candidates %v", c.name, err, stops.Candidates)
		}
	}
}
