package mysqlctl

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

func TestStartArgsOrder(t *testing.T) {
	for _, version := range []string{"5.7.44-log", "8.0.21", "8.0.22", "8.0.36", "8.4.2", "9.7.4-2"} {
		fl, err := flavor.ForVersion(version)
		if err != nil {
			t.Fatal(err)
		}
		args := New(Config{DataDir: "/none", DefaultsFile: "/my.cnf", Options: []string{"--super-read-only=OFF", "--max-relay-log-size=0"}}, nil).startArgs(fl, "/init", ownSettings{})
		if args[0] != "--defaults-file=/my.cnf" || slices.Index(args, "--super-read-only=ON") < slices.Index(args, "--super-read-only=OFF") {
			t.Errorf("%s: the order of %q", version, args)
		}
		// Tuning options apply only without a my.cnf.
		bare := New(Config{DataDir: "/none"}, nil).startArgs(fl, "/init", ownSettings{})
		for _, tuned := range fl.TuningOptions() {
			if slices.Contains(args, tuned) || !slices.Contains(bare, tuned) {
				t.Errorf("%s: %s: %q, without a my.cnf %q", version, tuned, args, bare)
			}
		}
		if ours := slices.Index(args, "--max-relay-log-size=33554432"); ours < 0 || slices.Index(args, "--max-relay-log-size=0") < ours {
			t.Errorf("%s: the user cannot override the size of relay logs: %q", version, args)
		}
	}
}

// previous encodes a Previous_gtids event's body.
func previous(tagged bool, sources ...[]any) []byte {
	head := uint64(len(sources))
	if tagged {
		head = 1 | head<<8 | 1<<56
	}
	b := binary.LittleEndian.AppendUint64(nil, head)
	for _, s := range sources {
		sid, _ := hex.DecodeString(strings.Repeat(s[0].(string), 16))
		b = append(b, sid...)
		tag := s[1].(string)
		if tagged {
			b = append(append(b, byte(len(tag)<<1)), tag...)
		}
		runs := s[2:]
		b = binary.LittleEndian.AppendUint64(b, uint64(len(runs)/2))
		for _, n := range runs {
			b = binary.LittleEndian.AppendUint64(b, uint64(n.(int)))
		}
	}
	return b
}

func TestPreviousGtids(t *testing.T) {
	a, b := "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa", "bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb"
	for want, body := range map[string][]byte{
		"":                                  previous(false),
		a + ":1-9":                          previous(false, []any{"aa", "", 1, 10}),
		a + ":1-9:12," + b + ":3":           previous(false, []any{"aa", "", 1, 10, 12, 13}, []any{"bb", "", 3, 4}),
		a + ":1-9," + b + ":3:tag:5":        previous(true, []any{"aa", "", 1, 10}, []any{"bb", "", 3, 4}, []any{"bb", "tag", 5, 6}),
		a + ":1-9," + b + ":only_tags:7-19": previous(true, []any{"aa", "", 1, 10}, []any{"bb", "only_tags", 7, 20}),
	} {
		var c gtidCollector
		if err := c.addPrevious(body); err != nil {
			t.Errorf("%s: %v", want, err)
			continue
		}
		got, err := c.set()
		if err != nil || !got.Equal(gtid.MustParse(want)) {
			t.Errorf("%s, %v, want %s", got, err, want)
		}
		for n := range body { // cut anywhere: an error, and no panic
			if err := new(gtidCollector).addPrevious(body[:n]); !errors.Is(err, ErrUnreadable) && n < len(body) {
				t.Errorf("%s cut at %d: %v", want, n, err)
			}
		}
	}
}

// The last log of a server that was killed: Previous_gtids with tags, one source with
// tags only; DDL, XA, and two commits at its end that waited for an acknowledgement.
const crashed = "testdata/crashed.binlog"

func TestReadBinlogOfACrashedServer(t *testing.T) {
	set, begun, err := readBinlog(crashed)
	if err != nil || !begun {
		t.Fatal(begun, err)
	}
	if want := gtid.MustParse("4fafe504-e6cd-11f1-a1e0-02fc00000001:1-42:some_tag:1-2,aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:only_tags:7"); !set.Equal(want) {
		t.Errorf("%s, want %s", set, want)
	}
	whole, err := os.ReadFile(crashed)
	if err != nil {
		t.Fatal(err)
	}
	// Cut anywhere it is a log with less in it, and never an error.
	var last gtid.Set
	for n := range whole {
		got, _, err := readEvents(bytes.NewReader(whole[:n]), int64(n))
		if err != nil || !got.Contains(last) || !set.Contains(got) {
			t.Fatalf("cut at %d: %s, %v", n, got, err)
		}
		last = got
	}
}

func FuzzReadBinlog(f *testing.F) {
	whole, err := os.ReadFile(crashed)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole)
	f.Fuzz(func(t *testing.T, text []byte) {
		// They must not panic, nor hang.
		_, _, _ = readEvents(bytes.NewReader(text), int64(len(text)))
		_, _ = findTail(t.Context(), bytes.NewReader(text), int64(len(text)), gtid.MustParse("aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1"), func(string, string) bool { return true })
	})
}

func TestLastErrors(t *testing.T) {
	log := `2026 0 [Warning] [MY-1] careful
2026 0 [ERROR] [MY-2] first
2026 0 [ERROR] [MY-3] second
2026 0 [ERROR] [MY-4] third
2026 0 [ERROR] [MY-5] fourth
2026 0 [System] bye
`
	if got := lastErrors(strings.NewReader(log)); got != "[MY-3] second; [MY-4] third; [MY-5] fourth" {
		t.Error(got)
	}
	if got := lastErrors(strings.NewReader("ld.so: no such file\n\n")); got != "ld.so: no such file" {
		t.Error(got)
	}
}

func TestOpens(t *testing.T) {
	for query, want := range map[string]bool{"BEGIN": true, "XA START X'78',X'',1": true, "COMMIT": false, "DROP TABLE x": false, "SAVEPOINT a": true} {
		if opens(query) != want {
			t.Errorf("%s: %v", query, !want)
		}
	}
}

// Of the persisted settings only those are lost that ha sets.
func TestPersisted(t *testing.T) {
	s := New(Config{DataDir: t.TempDir()}, nil)
	file := filepath.Join(s.cfg.DataDir, "mysqld-auto.cnf")
	for text, want := range map[string]string{
		`{"Version":2,"mysql_dynamic_variables":{"max_connections":{"Metadata":{"Timestamp":1766210000123456},"Value":"500"}}}`: "",
		`{"a":{"super_read_only":{"Metadata":{},"Value":"ON"}}}`:                                                                `{"a":{}}`,
		`{"a":{"binlog_format":{"Value":"ROW"}}}`:                                                                               "",
		`{"a":{"binlog_format":{"Value":"STATEMENT"},"long_query_time":{"Value":"1"}}}`:                                         `{"a":{"long_query_time":{"Value":"1"}}}`,
		`{"a":{"performance_schema_digests_size":{"Value":"5000"},"port":{"Value":"3306"}}}`:                                    `{"a":{"performance_schema_digests_size":{"Value":"5000"}}}`,
		`{"a":{"report_port":{"Value":""},"rpl_semi_sync_source_enabled":{"Value":"ON"}}}`:                                      `{"a":{"report_port":{"Value":""}}}`,
		`{"Version":1,"mysql_server":{"max_connections":"500","read_only":"OFF"}}`:                                              `{"Version":1,"mysql_server":{"max_connections":"500"}}`,
		`{"a":`: "",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s.ownPersisted()
		got, err := os.ReadFile(file)
		if err != nil || string(got) != cmp.Or(want, text) {
			t.Errorf("%s became %s: %v", text, got, err)
		}
		if before, err := os.ReadFile(file + ".before-ha"); want != "" && string(before) != text {
			t.Errorf("%s is not kept: %s, %v", text, before, err)
		}
	}
}

// The logs of a server that was a copy begin behind what came with that.
func TestUnfollowed(t *testing.T) {
	const a, b = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa", "bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb"
	have := gtid.MustParse(a + ":1-500")
	for _, tt := range []struct {
		found, filled string
		gap           bool
	}{
		{a + ":1-700", "", false},
		{a + ":400-700", "", false},
		{a + ":501-700", "", false},
		{a + ":501-700," + b + ":1-9", "", false},
		{b + ":1-9", "", false},
		{a + ":1001-1100", "", true},
		{b + ":5-9", "", true},
		{b + ":5-9", b + ":5-9", false},
		{b + ":5-9", b + ":5", true},
		{a + ":501-510", a + ":501-502", false},
	} {
		f, filled := gtid.MustParse(tt.found), gtid.MustParse(tt.filled)
		if got := unfollowed(have, f, filled, f); (got != "") != tt.gap {
			t.Errorf("%s with %s filled, on %s: %q", tt.found, tt.filled, have, got)
		}
	}
	if got := unfollowed(have, gtid.MustParse(a+":601-700"), gtid.Set{}, gtid.MustParse(a+":450-700")); got != "" {
		t.Errorf("behind another log: %q", got)
	}
}

// Whoever watches a clone is told again and again also where the server does not answer:
// else nobody would end a copy of which nothing comes.
func TestCloneIsWatchedWhereNothingAnswers(t *testing.T) {
	s := New(Config{DataDir: t.TempDir()}, nil)
	calls, done, ended := 0, make(chan error, 1), errors.New("ended")
	err := s.watchClone(t.Context(), done, func(p CloneProgress) {
		if calls++; calls == 3 {
			done <- ended
		}
	})
	if !errors.Is(err, ended) || calls < 3 {
		t.Errorf("%v after %d calls", err, calls)
	}
}

func TestProcessIDWhenAPidIsReused(t *testing.T) {
	id := func(start string) string {
		s := New(Config{DataDir: "/none"}, nil)
		s.current.Store(&process{pid: 7, start: start, exited: make(chan struct{})})
		return s.ProcessID()
	}
	if first, second := id("100"), id("200"); first == "" || first == second {
		t.Errorf("two processes have the ids %q and %q", first, second)
	}
}
