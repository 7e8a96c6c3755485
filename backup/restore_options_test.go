package backup

import (
	"cmp"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"ha/config"
	"ha/config/settings"
	"ha/mysqlctl"
	"ha/mysqlctl/option"
	"ha/xtra"
)

func TestWithTableOptions(t *testing.T) {
	stored := map[string]string{"mysql.options.ft_min_word_len": "2", "mysql.options.key_buffer_size": "900G", "mysql.options.init_file": "a"}
	live := option.Parse([]string{"--ft-min-word-len=3"})
	for name, tc := range map[string]struct {
		stored    map[string]string
		own, want option.Set
	}{
		"no settings": {},
		"new host":    {stored, nil, option.Set{"ft_min_word_len": option.New("ft_min_word_len", "2")}},
		"member":      {stored, live, live},
		"empty value": {map[string]string{"mysql.options.old_mode": `""`}, nil, option.Set{"old_mode": "--old-mode="}},
	} {
		record := ClusterRecord{Settings: map[string]map[string]string{settings.Hosts: tc.stored}}
		if got := record.withTableOptions(mysqlctl.Config{Shared: func() option.Set { return tc.own }}, &xtra.Manifest{}).Shared(); !maps.Equal(got, tc.want) {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func TestLogsAreReplayedWithTheValuesOfTheirBackup(t *testing.T) {
	then, err := json.Marshal(ClusterRecord{Format: recordFormat, Server: &mysqlctl.Behaviour{TableVariables: map[string]string{"old_mode": "UTF8_IS_UTF8MB3"}}})
	if err != nil {
		t.Fatal(err)
	}
	latest := ClusterRecord{Settings: map[string]map[string]string{settings.Hosts: {"mysql.options.old_mode": `""`}}}
	for _, member := range []option.Set{nil, option.Parse([]string{"--old-mode="})} {
		c := latest.withTableOptions(mysqlctl.Config{Shared: func() option.Set { return member }}, &xtra.Manifest{ClusterRecord: then})
		if got := c.Shared().Text("old_mode"); got != "UTF8_IS_UTF8MB3" {
			t.Errorf("old_mode is %q on a host with %v", got, member)
		}
	}
}

// Wherever the original had an option from, and whatever the new host has, the restored server gets the original's value.
func TestRestoredServerGetsTheOptionsOfTheOriginal(t *testing.T) {
	values := map[string][]string{"default_time_zone": {"+09:00", "+01:00"}, "ft_min_word_len": {"2", "3"}, "sql_mode": {"", "ANSI_QUOTES"}}
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(name string) string { return values[name][random.IntN(2)] }
		original, shared, host := map[string]string{}, map[string]string{}, map[string]string{}
		for _, name := range slices.Sorted(maps.Keys(values)) {
			original[name] = pick(name)
			if random.IntN(2) == 0 {
				shared[config.OptionPrefix+name] = cmp.Or(original[name], config.EmptyValue)
			}
			if random.IntN(2) == 0 {
				host[name] = pick(name)
			}
		}
		record := ClusterRecord{Settings: map[string]map[string]string{settings.Hosts: shared}, Server: &mysqlctl.Behaviour{Options: original}}
		inherited := lackedOptions(record, host).settings
		maps.Copy(inherited, shared)
		options, err := new(config.Config).SharedOptions(inherited)
		if err != nil {
			t.Fatal(err)
		}
		for name := range options {
			host[name] = options.Text(name)
		}
		if !maps.Equal(host, original) {
			t.Errorf("seed %d: the restored server has %v, and the original had %v", seed, host, original)
		}
	}
}

func TestOptionsThatCannotSimplyTravel(t *testing.T) {
	latin1 := map[string]string{"character_set_server": "latin1", "collation_server": "latin1_swedish_ci"}
	original := ClusterRecord{Server: &mysqlctl.Behaviour{Charset: latin1, Options: map[string]string{
		"character_set_server": "latin1", "init_connect": "SET NAMES latin1", "ft_stopword_file": "", "sql_select_limit": "1000"}}}
	got := lackedOptions(original, map[string]string{"character_set_server": "utf8mb4", "collation_server": "utf8mb4_general_ci", "ft_stopword_file": "/own"})
	want := lacked{
		settings: map[string]string{"mysql.options.character_set_server": "latin1", "mysql.options.collation_server": "latin1_swedish_ci"},
		myCnf:    []string{"init_connect=SET NAMES latin1"},
		setOnly:  []string{"sql_select_limit=1000"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := lackedOptions(ClusterRecord{Server: &mysqlctl.Behaviour{Charset: latin1}}, nil); len(got.settings) > 0 {
		t.Errorf("two servers with their defaults: %+v", got)
	}
}
