package commits

import (
	"strings"
	"testing"
	"time"

	"ha/api/routing"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

//ha:package mysql=test mariadb=long mysql-9=release

const (
	uuidA = "aaaaaaaa-0000-0000-0000-000000000000"
	uuidB = "bbbbbbbb-0000-0000-0000-000000000000"
)

func ofA(numbers string) gtid.Set { return gtid.MustParse(uuidA + ":" + numbers) }

func describe(out routing.Outcome) string {
	switch {
	case out.Committed:
		return "committed " + out.GTID
	case out.RolledBack:
		return "rolled back"
	}
	return "unknown: " + out.Why
}

func TestDecide(t *testing.T) {
	type question struct {
		evidence
		routing.Commit
	}
	now := time.Now()
	tx := func(n uint64) binlog.Authored {
		return binlog.Authored{TxHeader: binlog.TxHeader{UUID: uuidA, Number: n}, Atomic: true}
	}
	const committed = "committed " + uuidA + ":18"
	mariaDB := func(q *question, after string) {
		q.uuid, q.began, q.has, q.log = gtid.ServerIDUUID(2), gtid.MustParse("0-1-10"), gtid.MustParse("0-1-10,0-2-20"), binlog.Authors{}
		q.Last, q.After = "", after
	}
	for name, tc := range map[string]struct {
		change func(*question)
		want   string
	}{
		"logged":               {func(*question) {}, committed},
		"received twice":       {func(q *question) { q.log.ByConnection[7] = []binlog.Authored{tx(18), tx(18)} }, committed},
		"logged, not executed": {func(q *question) { q.has = ofA("1-17") }, "rolled back"},
		"already answered":     {func(q *question) { q.Last = uuidA + ":18" }, "rolled back"},
		"another connection":   {func(q *question) { q.Connection = 8 }, "rolled back"},
		"nothing follows":      {func(q *question) { q.After, q.log = uuidA+":20", binlog.Authors{} }, "rolled back"},
		"gap":                  {func(q *question) { q.Connection, q.log.Known = 8, ofA("11-15:17-20") }, whyIncomplete},
		"gap before After":     {func(q *question) { q.log.Known = ofA("16-20") }, committed},
		"gap within Before":    {func(q *question) { q.log.Known, q.Before = ofA("18-20"), uuidA+":1-17" }, committed},
		"log ends early":       {func(q *question) { q.log.Known = ofA("11-19") }, whyIncomplete},
		"two transactions":     {func(q *question) { q.Last, q.After = "", "" }, "several"},
		"not atomic":           {func(q *question) { q.log.ByConnection[7][1].Atomic = false }, "not a plain commit"},
		"confirmed and lost":   {func(q *question) { q.After = uuidA + ":21" }, "lacks"},
		"invalid":              {func(q *question) { q.Last = "x" }, "invalid"},
		"another server":       {func(q *question) { q.Last, q.has = uuidB+":1", ofA("1-20,"+uuidB+":1") }, "another server"},
		"another tag":          {func(q *question) { q.Last, q.has = uuidA+":x:1", ofA("1-20:x:1") }, "tag"},
		"first commit":         {func(q *question) { q.Last, q.Age = "", time.Minute }, committed},
		"later run":            {func(q *question) { q.Last = "" }, "used again"},
		"earlier run":          {func(q *question) { q.Last, q.Age = uuidA+":9", time.Hour }, "used again"},
		"later epoch":          {func(q *question) { q.ended = new(ofA("1-17")) }, "used again"},
		"still connected":      {func(q *question) { q.Connection, q.again = 8, true }, "still be open"},
		"restarted":            {func(q *question) { q.Connection, q.again, q.restarted, q.Age = 8, true, now, time.Second }, "rolled back"},
		"tail on a replica":    {func(q *question) { q.Connection, q.tail = 8, "n3 has it" }, "n3"},
		"no IDs, none follows": {func(q *question) { mariaDB(q, "0-2-20") }, "rolled back"},
		"no IDs, one follows":  {func(q *question) { mariaDB(q, "0-2-19") }, whyIncomplete},
		"shared numbers":       {func(q *question) { mariaDB(q, ""); q.log.Known = gtid.MustParse("0-2-11..20") }, "rolled back"},
	} {
		q := question{evidence{
			succession: succession{uuid: uuidA, began: ofA("1-10"), current: now.Add(-time.Second)}, has: ofA("1-20"),
			log: binlog.Authors{Known: ofA("11-20"), ByConnection: map[uint32][]binlog.Authored{7: {tx(12), tx(18)}}},
		}, routing.Commit{Connection: 7, Last: uuidA + ":12", After: uuidA + ":15"}}
		tc.change(&q)
		if got := describe(q.decide(q.Commit, now.Add(-q.Age))); !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestSuccession(t *testing.T) {
	// Each word is an epoch: its primary, and what was special about it. The question is about a in the first epoch.
	for epochs, want := range map[string]string{
		"a b": "", "a b c": "", "a b-unseen c": "", "a b-async": "", "a-async a": "", "a b a": "",
		"b c":        "not the primary",
		"a-unseen b": "no record", "a b-external c": "no record",
		"a-lossy b": "lost", "a b-lossy c": "lost", "a b-reset": "lost",
		"a-async b": "acknowledgements", "a b-async c": "acknowledgements",
		"a a-unseen b": "account for", "a b a-rebuilt": "account for",
	} {
		var j journal
		var s raftfsm.State
		for word := range strings.FieldsSeq(epochs) {
			name, how, _ := strings.Cut(word, "-")
			s.Epoch, s.Primary, s.External = s.Epoch+1, raftfsm.NodeID(name), nil
			switch how {
			case "rebuilt":
				name = word
			case "external":
				s.External = new(raftfsm.ExternalSource)
			case "reset":
				s.Break = &raftfsm.Break{Reset: "x"}
			}
			s.History = append(s.History, raftfsm.EpochRecord{Epoch: s.Epoch, Primary: s.Primary, UUID: name, Async: how == "async", Lossy: how == "lossy"})
			if how != "unseen" {
				j.observe(time.Now(), &s, "", 0)
			}
		}
		way, why := j.succession(&s, 1, "a")
		if !strings.Contains(why, want) || want == "" && (why != "" || (way.ended != nil) != (s.Primary == "a")) {
			t.Errorf("%s: got %+v, %q, want %q", epochs, way, why, want)
		}
	}
}

func TestWhenAnEpochWasOpen(t *testing.T) {
	began := time.Now()
	for name, tc := range map[string]struct {
		revoked time.Duration
		ordered uint64
		want    time.Time
	}{
		"watched":      {time.Millisecond, 1, began.Add(time.Millisecond)},
		"paused agent": {time.Minute, 1, began},
		"old state":    {time.Millisecond, 2, time.Time{}},
	} {
		var j journal
		s := raftfsm.State{Epoch: 1, Primary: "a", Phase: raftfsm.PhaseSettled}
		j.observe(began, &s, "", tc.ordered)
		s.Phase = raftfsm.PhaseRevoke
		j.observe(began.Add(tc.revoked), &s, "", tc.ordered)
		j.observe(began.Add(2*tc.revoked), &s, "", tc.ordered)
		if got := j.epochs[1].current; !got.Equal(tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}
