package mysqlctl_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

func TestSurveySessions(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "its sessions need no survey")
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1, func(c *mysqlctl.Config) {
		c.Options = append(c.Options, "--performance-schema-max-metadata-locks=5000")
	})...)
	ctx := mysqltest.Ctx(t, enough)
	p.Exec("CREATE TABLE app.held (i INT PRIMARY KEY)")
	session := func(statement string) (id uint32) {
		c, err := p.Root.Conn(ctx)
		must(t, err)
		t.Cleanup(func() { c.Close() })
		_, err = c.ExecContext(ctx, statement)
		must(t, err)
		must(t, c.QueryRowContext(ctx, "SELECT CONNECTION_ID()").Scan(&id))
		return id
	}
	clean, variable := session("DO 1"), session("SELECT 1 INTO @`ä b`")
	locks := []uint32{session("DO GET_LOCK('a', 0)"), session("HANDLER app.held OPEN")}
	found, err := p.Primary.SurveySessions(ctx)
	must(t, err)
	if slices.Sort(found.Locks); !slices.Equal(found.Locks, locks) || found.Variables[clean] != nil || !reflect.DeepEqual(found.Variables[variable], []string{"ä b"}) {
		t.Errorf("found %+v, want locks of %v and a variable of %d", found, locks, variable)
	}
	found, err = p.Primary.SurveySessions(ctx, clean, variable, locks[1])
	if err != nil || !slices.Equal(found.Locks, locks[1:]) || !reflect.DeepEqual(found.Variables, map[uint32][]string{variable: {"ä b"}}) {
		t.Errorf("three sessions: %+v, %v", found, err)
	}

	fails := func(want string) {
		t.Helper()
		if _, err := p.Primary.SurveySessions(ctx); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	for want, update := range map[string]string{
		"sql/mdl":                "setup_instruments SET ENABLED = 'NO' WHERE NAME = 'wait/lock/metadata/sql/mdl'",
		"global_instrumentation": "setup_consumers SET ENABLED = 'NO' WHERE NAME = 'global_instrumentation'",
		"does not instrument":    "threads SET INSTRUMENTED = 'NO' WHERE PROCESSLIST_USER = 'root'",
	} {
		p.Exec("UPDATE performance_schema." + update)
		fails(want)
		p.Exec("UPDATE performance_schema." + strings.Replace(update, "'NO'", "'YES'", 1))
	}
	session("DO BENCHMARK(6000, GET_LOCK(UUID(), 0))")
	fails("metadata_lock_lost")
}

// BenchmarkSurveySessions surveys 10,000 sessions, of which every tenth has a user variable.
func BenchmarkSurveySessions(b *testing.B) {
	mysqltest.SkipOnMariaDB(b, "its sessions need no survey")
	p := mysqltest.Start(b, 1, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--max-connections=10100") })[0]
	var ids []uint32
	for i := range 10_000 {
		c, err := p.Root.Conn(b.Context())
		if err == nil && i%10 == 0 {
			ids = append(ids, 0)
			err = c.QueryRowContext(b.Context(), "SELECT @a := CONNECTION_ID()").Scan(&ids[len(ids)-1])
		}
		if err != nil {
			b.Fatal(err)
		}
		defer c.Close()
	}
	for name, ids := range map[string][]uint32{"all": nil, "20": ids[500:520]} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if found, err := p.Primary.SurveySessions(b.Context(), ids...); err != nil || len(found.Variables) < 20 {
					b.Fatal(len(found.Variables), err)
				}
			}
		})
	}
}
