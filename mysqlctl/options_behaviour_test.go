package mysqlctl_test

import (
	"errors"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/option"
)

func TestBehaviourAndRemovedZone(t *testing.T) {
	t.Setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3") // for mysqld
	shared := option.Parse([]string{"--default-time-zone=+09:00", "--ft-min-word-len=2", "--key-buffer-size=9M"})
	s := mysqltest.Start(t, 1, func(c *mysqlctl.Config) { c.Shared = func() option.Set { return shared } })[0]
	ctx := mysqltest.Ctx(t, time.Minute)
	b, err := s.Behaviour(ctx, 2027)
	if err != nil || b.Options[mysqlctl.ZoneOption] != "+09:00" || b.Options["key_buffer_size"] != "" || b.TableVariables["ft_min_word_len"] != "2" || b.HostZone != "" {
		t.Fatalf("%+v, %v", b, err)
	}
	for zone, want := range map[string]bool{"+01:00": true, "Europe/Berlin": false} {
		if known, err := s.Monitor.KnowsZone(ctx, zone); err != nil || known != want {
			t.Errorf("%s is known: %v, %v", zone, known, err)
		}
	}

	delete(shared, mysqlctl.ZoneOption)
	if err := s.ApplyOption(ctx, mysqlctl.ZoneOption); !errors.Is(err, mysqlctl.ErrStaticVariable) {
		t.Errorf("removing the zone that mysqld was started with needs a restart, but gave: %v", err)
	}

	shared[mysqlctl.ZoneOption] = option.New(mysqlctl.ZoneOption, mysqlctl.SystemZone)
	if err := s.ApplyOption(ctx, mysqlctl.ZoneOption); err != nil {
		t.Fatal(err)
	}
	if b, err = s.Behaviour(ctx, 2027); err != nil || b.HostZone != "+01:00 in January and +02:00 in July" {
		t.Errorf("%+v, %v", b, err)
	}
}

func TestConnectionUse(t *testing.T) {
	s := mysqltest.Start(t, 1, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--max-connections=77") })[0]
	if use, err := s.Monitor.ConnectionUse(mysqltest.Ctx(t, time.Minute)); err != nil || use.Limit != 77 || use.Connected == 0 || use.Refused != 0 {
		t.Errorf("%+v, %v", use, err)
	}
}
