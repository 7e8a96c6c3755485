package configure

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ha/agent/node/mysqld"
	"ha/config"
	"ha/config/host"
	"ha/config/settings"
	"ha/mysqlctl"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
	"ha/raftfsm"
)

func setOf(args ...string) option.Set { return option.Parse(args) }

func TestBadValueDoesNotCostTheGoodOnes(t *testing.T) {
	former, wanted := setOf("--back-log=1"), setOf("--back-log=2", "--key-buffer-size=900T", "--sql-mode=ANSI")
	accepted, why, err := acceptable(wanted, former, nil, mysqlctl.CheckMemory)
	if want := setOf("--back-log=2", "--sql-mode=ANSI"); err != nil || !maps.Equal(accepted, want) || !strings.Contains(why, "key_buffer_size") {
		t.Errorf("got %v, %q, %v", accepted, why, err)
	}
	accepted, why, err = acceptable(wanted, former, nil, func(option.Set) error { return mysqlctl.ErrInvalidConfig })
	if err != nil || !maps.Equal(accepted, former) || why == "" {
		t.Errorf("an objection that names nothing: %v, %q, %v", accepted, why, err)
	}
}

func TestFailedStartKeepsTheOtherOptions(t *testing.T) {
	const bad = "innodb_buffer_pool_size"
	live := setOf("--back-log=2", "--innodb-buffer-pool-size=4M", "--sql-mode=ANSI")
	for message, want := range map[string]option.Set{
		"innodb_page_size=16384 requires innodb_buffer_pool_size >= 5MiB": withOption(live, bad, ""),
		"out of memory": setOf("--sql-mode=ANSI"),
	} {
		svc := withSecret(t.TempDir(), "one")
		start := func() error {
			if svc.NextOptions().Has(bad) {
				return fmt.Errorf("%w: %s", mysqlctl.ErrExited, message)
			}
			return nil
		}
		var section settings.Section
		for name := range live {
			section = publish(svc, section, config.OptionPrefix+name, live.Text(name))
		}
		if err := (host.ClusterOptions{Next: live, Live: live}).Write(svc.Config); err != nil {
			t.Fatal(err)
		}
		md := svc.Attach(&mysqld.Server{Lifecycle: starter{start: start}}, nil, nil)
		if md.Start(t.Context()) == nil || md.Start(t.Context()) != nil {
			t.Errorf("%s: the second start did not succeed", message)
		}
		if got := host.ReadClusterOptions(svc.Config).Started; !maps.Equal(got, want) || len(svc.Problems()) == 0 {
			t.Errorf("%s: started with %v; %v", message, got, svc.Problems())
		}
	}
}

func TestIgnoredEdits(t *testing.T) {
	var hidden map[string]host.HiddenOption
	for i, step := range []struct {
		myCnf, cluster string
		reported       bool
	}{
		{"151", "400", false}, // the cluster's value is the newer one
		{"600", "400", true},
		{"600", "400", true},
		{"400", "400", false},
		{"151", "400", true},
		{"151", "500", false},
	} {
		var problems []raftfsm.Problem
		hidden, problems = ignoredEdits(map[string]string{"max_connections": step.myCnf}, setOf("--max-connections="+step.cluster), nil, hidden)
		if (len(problems) > 0) != step.reported {
			t.Errorf("step %d: %v", i, problems)
		}
	}
}

func TestTrialSparesThePrimaryAndItsAckers(t *testing.T) {
	s := &raftfsm.State{Primary: "a", Ackers: []raftfsm.Acker{{Node: "b"}}, Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "w", Witness: true}}}
	if got := trialOrder(s); len(got) != 2 || got[0].ID != "c" || got[1].ID != "b" {
		t.Errorf("got %v", got)
	}
}

// newHost returns a mysqld that has never been started, in a cluster with the given options.
func newHost(t *testing.T, wanted option.Set, start func(options option.Set) error) (*Service, *mysqld.Server) {
	svc := withSecret(t.TempDir(), "one")
	var section settings.Section
	for name := range wanted {
		section = publish(svc, section, config.OptionPrefix+name, wanted.Text(name))
	}
	return svc, svc.Attach(&mysqld.Server{Lifecycle: starter{start: func() error { return start(svc.NextOptions()) }}}, nil, nil)
}

type starter struct {
	mysqld.Lifecycle
	start func() error
}

func (s starter) Start(context.Context) error { return s.start() }

// A number passes the check of a storage engine, and fails at the next start.
func TestNumberAsEngineIsBlamed(t *testing.T) {
	wanted := setOf("--default-storage-engine=123", "--lock-wait-timeout=123", "--autocommit=1")
	got, named := withoutBlamed(wanted, nil, errors.New("Unknown/unsupported storage engine: 123; Aborting"))
	if want := withOption(wanted, "default_storage_engine", ""); !named || !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestOptionTravelsUnlessMysqldNamesIt mixes failures that have nothing to do with options with those that name one.
func TestOptionTravelsUnlessMysqldNamesIt(t *testing.T) {
	unrelated := []string{
		"Bind on TCP/IP port. Got error: 98: Address already in use", "InnoDB: Unable to lock ./ibdata1 error: 11",
		"exit status 1", "signal: killed", "Aria engine: log initialization failed",
	}
	complaints := map[string]string{
		"default_tmp_storage_engine": "Unknown/unsupported storage engine: ARCHIVE",
		"character_set_server":       "Unknown character set: 'cp1251'",
		zoneOption:                   "Fatal error: Illegal or unknown default time zone 'Asia/Tokyo'",
	}
	wanted := setOf("--autocommit=1", "--default-storage-engine=InnoDB", "--default-tmp-storage-engine=ARCHIVE", "--sql-mode=ANSI",
		"--character-set-server=cp1251", "--default-time-zone=Asia/Tokyo", "--max-connections=98", "--back-log=9", "--thread-cache-size=3")
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		bad := append(slices.Sorted(maps.Keys(complaints)), "")[random.IntN(len(complaints)+1)]
		failures := random.IntN(8)
		svc, md := newHost(t, wanted, func(options option.Set) error {
			if failures--; failures >= 0 {
				return fmt.Errorf("%w: %s", mysqlctl.ErrExited, unrelated[random.IntN(len(unrelated))])
			}
			if options.Has(bad) {
				return fmt.Errorf("%w: %s", mysqlctl.ErrExited, complaints[bad])
			}
			return nil
		})
		for range 20 {
			if md.Start(t.Context()) == nil {
				break
			}
		}
		started := host.ReadClusterOptions(svc.Config).Started
		for name := range wanted {
			if variable.Travels(name) && (started[name] == wanted[name]) == (name == bad) {
				t.Errorf("seed %d: mysqld complains of %q, and started with %s as %q", seed, bad, name, started[name])
			}
		}
	}
}
