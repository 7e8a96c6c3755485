package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"

	"ha/commands/sandbox"
	"ha/lab/stage"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/mysqltest"
)

// run is what the batches of one server and seed share.
type run struct {
	options
	flavor   flavor
	server   string // the flavor and version
	mysqld   string
	client   string // mysqltest
	suite    string
	scratch  string // in memory
	cache    string // results of direct runs
	dir      string // results of batches
	template func() (dataDir string, err error)
	controls atomic.Int32 // how many have started
}

var versionNumber = regexp.MustCompile(`Ver ([\d.]+)`)

func newRun(ctx context.Context, o options, scratch string) (*run, error) {
	r := &run{options: o, flavor: mySQL, scratch: scratch, mysqld: os.Getenv("HA_MYSQLD")}
	version, err := stage.Output(stage.Command(ctx, r.mysqld, "--no-defaults", "--version"))
	number := versionNumber.FindStringSubmatch(version)
	if number == nil {
		return nil, errors.Join(errors.New("set HA_MYSQLD to the path of mysqld or mariadbd"), err)
	}
	if mysqltest.IsMariaDB(version) {
		r.flavor = mariaDB
	}
	r.server = r.flavor.name + "-" + number[1]
	r.client = stage.Dependency("corpus-" + r.flavor.name + "/bin/mysqltest")
	r.suite = stage.Dependency("corpus-" + r.flavor.name + "/suite")
	r.cache = filepath.Join(o.out, r.server, "direct")
	r.dir = filepath.Join(o.out, r.server, fmt.Sprint("seed-", o.seed))
	for _, path := range []*string{&r.client, &r.suite, &r.dir, &r.ha} {
		*path, err = filepath.Abs(*path)
		if err != nil {
			return nil, err
		}
	}
	if _, err := os.Stat(r.client); err != nil {
		return nil, fmt.Errorf("%w: run scripts/deps.sh corpus %s", err, r.flavor.name)
	}
	r.template = sync.OnceValues(func() (string, error) {
		dir := filepath.Join(scratch, "template")
		return dir, sandbox.InitData(ctx, r.mysqld, dir)
	})
	return r, errors.Join(os.MkdirAll(r.cache, 0o755), os.MkdirAll(r.dir, 0o755))
}

// playAll plays each batch while the next ones are selected, and writes the report, even after an interruption.
func (r *run) playAll(ctx context.Context) error {
	tests, err := listTests(r.suite, r.seed)
	if err != nil {
		return err
	}
	batches := make(chan *batch, len(tests))
	var selectErr error
	go func() {
		defer close(batches)
		selectErr = r.selectBatches(ctx, tests, batches)
	}()
	var results []result
	for b := range batches {
		if ctx.Err() != nil {
			continue
		}
		b.number = len(results) + 1
		err = errors.Join(err, b.playOrResume(ctx))
		if ctx.Err() == nil {
			results = append(results, b.result)
		}
	}
	return errors.Join(err, selectErr, r.report(tests, results), ctx.Err())
}

// selectBatches plays tests directly until enough are usable. Those after which ha may rightly distrust its replicas come
// last, in batches of their own.
func (r *run) selectBatches(ctx context.Context, tests []*test, batches chan<- *batch) error {
	engines := r.flavor.engines
	stock := &control{run: r}
	defer stock.stop()
	diverging := map[string][]*test{}
	for number, taken := 0, 0; taken < r.size && len(tests) > 0; number++ {
		b := &batch{run: r, engine: engines[number%len(engines)]}
		if stock.engine != b.engine {
			stock.stop()
			stock.engine = b.engine
		}
		for len(b.tests) < min(r.batchSize, r.size-taken) && len(tests) > 0 {
			t := tests[0]
			tests = tests[1:]
			if !r.only.MatchString(t.name) {
				continue
			}
			if err := r.screen(ctx, stock, t); err != nil {
				return err
			}
			if r.mayDistrust(t) {
				diverging[b.engine] = append(diverging[b.engine], t)
			} else if t.direct.LeftOut == "" {
				b.tests = append(b.tests, t)
			}
		}
		if len(b.tests) > 0 {
			taken += len(b.tests)
			log.Printf("selected %d of %d tests; %d files remain", taken, r.size, len(tests))
			batches <- b
		}
	}
	for _, engine := range engines {
		if len(diverging[engine]) > 0 {
			batches <- &batch{run: r, engine: engine, tests: diverging[engine]}
		}
	}
	return nil
}

// mayDistrust reports whether a test makes a stock replica diverge, or would if its table had rows.
func (r *run) mayDistrust(t *test) bool {
	recomputes := func(e exchange) bool {
		statement := []byte(e.statement)
		return binlog.RecomputesRows(statement, r.flavor.name == mariaDB.name) || binlog.ModifiesCounter(statement)
	}
	return t.direct.Diverges || slices.ContainsFunc(exchanges(string(t.direct.Output)), recomputes)
}

// screen gives a test its script and its reference, or the reason to leave it out.
func (r *run) screen(ctx context.Context, stock *control, t *test) error {
	if reason := t.load(os.DirFS(r.suite)); reason != "" {
		t.direct.LeftOut = reason
		return nil
	}
	ref, err := stock.reference(ctx, t)
	if err == nil {
		t.direct = ref
	}
	return err
}
