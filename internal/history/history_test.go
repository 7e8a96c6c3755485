package history

import (
	"strconv"
	"testing"

	"ha/mysqlctl/gtid"
)

func TestLongLineKeepsItsNewestHistoriesAndWhatItReplaces(t *testing.T) {
	first := First("new")
	first.Replaces = []string{"lost"}
	line := Line{First("lost")}.With(first)
	for i := range 2 * maxLine {
		line = line.Forked("f"+strconv.Itoa(i), Failover, int64(i), gtid.Set{})
	}
	if h := line.Current(); len(line) != maxLine || h.Parent != line[maxLine-2].ID || !h.Owns("lost") || !h.Owns("new") || h.Owns("other") {
		t.Errorf("%d histories, the last is %+v", len(line), h)
	}
}
