package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"ha/internal/polltest"
	"ha/lab"
	"ha/lab/load"
)

const (
	// healthyTimeout limits recovery after a fault has ended. It allows for a rebuild, in case
	// the binary log cannot be truncated.
	healthyTimeout = 90 * time.Second
	// writeTimeout is how long clients may then take to write through the virtual IP.
	writeTimeout = 20 * time.Second
	// answerTimeout is how long a client of the hot rows waits for a response.
	answerTimeout = 4 * time.Second
)

// chaos is one cluster, its clients and their results.
type chaos struct {
	layout layout
	lab    *lab.Lab
	scene  *lab.Scene
	rand   *rand.Rand
	seed   uint64
	dir    string
	kept   bool // dir belongs to the caller

	history history
	hot     []*sql.DB
	heavy   *heavy  // nil without a heavy load
	routed  *routed // nil without routers
	watch   watch
	clients sync.WaitGroup
	stop    context.CancelFunc

	switchovers []error // the results of those in the current step

	outages []outage
	steps   int
	rows    int
}

func newChaos(ctx context.Context, l layout, seed uint64, mysqld, keep string) (*chaos, error) {
	c := &chaos{layout: l, seed: seed, rand: rand.New(rand.NewPCG(seed, 2)), dir: keep, kept: keep != "", stop: func() {}}
	var err error
	if c.dir == "" {
		c.dir, err = lab.Scratch()
		if err != nil {
			return nil, err
		}
	}
	c.lab, err = lab.Up(ctx, lab.Options{
		Hosts:     l.data,
		Witnesses: l.witnesses,
		KeepLog:   l.keepLog,
		ByMysqld:  l.byMysqld,
		Clients:   2,
		Dir:       c.dir,
		Mysqld:    mysqld,
	})
	if err != nil {
		return c, err
	}
	for l.routers && len(c.lab.Routers) < routerCount {
		if _, err := c.lab.AddRouter(ctx); err != nil {
			return c, err
		}
	}
	return c, c.begin(ctx)
}

// begin starts the clients: the scene's, and those of the hot rows.
func (c *chaos) begin(ctx context.Context) (err error) {
	c.scene, err = c.lab.NewScene(ctx)
	if err != nil {
		return err
	}
	if err := c.scene.AwaitSettings(ctx); err != nil {
		return err
	}
	db, err := c.connectHot()
	if err != nil {
		return err
	}
	if err := createHot(ctx, db); err != nil {
		return err
	}
	ctx, c.stop = context.WithCancel(ctx)
	if c.layout.heavy { // first, because filling its tables needs the CPU
		if err := c.startHeavy(ctx); err != nil {
			return err
		}
	}
	c.history.began = time.Now()
	for i, db := range c.hot {
		c.clients.Go(func() { c.history.runClient(ctx, i, db) })
	}
	if c.layout.routers {
		if err := c.startRouted(ctx, db); err != nil {
			return err
		}
	}
	return c.watch.start(ctx, c.lab)
}

// startHeavy starts the client with large transactions and long statements.
func (c *chaos) startHeavy(ctx context.Context) error {
	db, err := sql.Open("mysql", c.lab.DSN(c.lab.Clients[0].Name, lab.VIP, heavyTimeout))
	if err != nil {
		return err
	}
	c.heavy = &heavy{db: db}
	if err := c.heavy.createTables(ctx); err != nil {
		return errors.Join(err, db.Close())
	}
	c.clients.Go(func() {
		defer db.Close()
		c.heavy.run(ctx)
	})
	return nil
}

// connectHot connects the clients of the hot rows, from every client machine to the virtual IP
// and to every host, so that a client partitioned with a deposed primary writes to it. Each router
// also gets one. It returns the first connection through the virtual IP.
func (c *chaos) connectHot() (*sql.DB, error) {
	to := []string{lab.VIP}
	for _, h := range c.lab.Hosts {
		if !h.Witness {
			to = append(to, h.Addr)
		}
	}
	var dsns []string
	for _, addr := range to {
		for _, client := range c.lab.Clients {
			dsns = append(dsns, c.lab.DSN(client.Name, addr, answerTimeout))
		}
	}
	for _, r := range c.lab.Routers {
		dsns = append(dsns, r.DSN(answerTimeout))
	}
	for _, dsn := range dsns {
		db, err := sql.Open("mysql", dsn)
		if err != nil {
			return nil, err
		}
		db.SetMaxOpenConns(1)
		c.hot = append(c.hot, db)
	}
	return c.hot[0], nil
}

// checkHistory checks the results of the hot rows' clients since the last call. The cluster must
// be healthy, so that the primary has the final values.
func (c *chaos) checkHistory(ctx context.Context, primary string) error {
	db, err := sql.Open("mysql", c.lab.LocalDSN(primary))
	if err != nil {
		return err
	}
	defer db.Close()
	if c.heavy != nil {
		if err := c.heavy.check(ctx, db); err != nil {
			return err
		}
	}
	if c.routed != nil {
		if err := c.routed.sessions.Check(ctx, db); err != nil {
			return fmt.Errorf("through the routers: %w", err)
		}
	}
	return c.history.cut(func() ([]int64, error) { return readHot(ctx, db) })
}

// play injects faults for the given time, then runs the checks that need the whole run.
func (c *chaos) play(ctx context.Context, faults []fault, total time.Duration) error {
	end := time.Now().Add(total)
	next := sequence(c.seed, faults)
	for time.Now().Before(end) && ctx.Err() == nil {
		if err := c.round(ctx, next()); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	c.stop()
	c.clients.Wait()
	st, err := c.lab.AwaitHealthy(ctx, healthyTimeout)
	if err != nil {
		return err
	}
	return c.checkHistory(ctx, st.Primary)
}

// round injects one step's faults, undoes them and checks the invariants.
func (c *chaos) round(ctx context.Context, s step) error {
	st, err := c.lab.AwaitHealthy(ctx, healthyTimeout)
	if err != nil {
		return err
	}
	t, err := c.findTargets(st)
	if err != nil {
		return err
	}
	if err := c.written(ctx); err != nil { // an outage is measured from the last write
		return err
	}
	checkPlanned := c.watchPlanned(ctx, s)
	c.steps++
	c.watch.since()
	began := time.Now()
	undo, err := c.inject(ctx, s, t)
	struck := time.Since(began)
	if err = errors.Join(err, undo()); err != nil {
		return fmt.Errorf("%s: %w", s.name(), err)
	}
	err = awaitRecovery(ctx, c.lab.AwaitHealthy) // with the load on
	gerr := c.written(ctx)                       // an outage is counted only once it has ended
	gap := load.Gap(c.viaVIP(), began, time.Now())
	v, verr := c.scene.Check(ctx, healthyTimeout)
	err = errors.Join(err, gerr, verr)
	if err == nil {
		err = errors.Join(c.checkHistory(ctx, v.Status.Primary), checkPlanned())
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.name(), err)
	}
	c.outages = append(c.outages, outage{s, gap})
	c.rows += v.Rows.Acked
	fmt.Printf("%3d %-80s %5.1f s, %s → %s, VIP out for %s; %s; %s\n", c.steps, s.name(), struck.Seconds(), st.Primary, v.Status.Primary,
		gap.Round(time.Millisecond), v.Rows, c.watch.since())
	if c.routed != nil {
		fmt.Printf("    so far %s\n", c.routed)
	}
	if err := c.scene.Forget(ctx); err != nil {
		return err
	}
	return c.scene.Resume(ctx)
}

// viaVIP returns the acknowledgements received through the virtual IP.
func (c *chaos) viaVIP() []load.Ack {
	return c.scene.Acks(func(server string) bool { return !c.scene.Direct(server) })
}

// written waits until clients of the virtual IP write, and all those of the routers.
func (c *chaos) written(ctx context.Context) error {
	if c.routed != nil {
		if err := c.routed.awaitWrites(ctx); err != nil {
			return err
		}
	}
	from := time.Now()
	_, err := polltest.Until(ctx, writeTimeout, polltest.Described(func() (bool, string) {
		acks := c.viaVIP()
		return len(acks) > 0 && acks[len(acks)-1].At.After(from), "no client writes through the virtual IP of a healthy cluster"
	}))
	return err
}

// inject injects a step's faults, waits for their duration and returns the undo function.
func (c *chaos) inject(ctx context.Context, s step, t targets) (undo func() error, err error) {
	first, err := s.first.do(ctx, c, t)
	if s.second == nil || err != nil {
		pause(ctx, s.lasts)
		return first, err
	}
	pause(ctx, s.after)
	second, impossible := s.second.do(ctx, c, t)
	if impossible != nil { // the first fault prevents it: a host is off or a disk is unwritable
		fmt.Printf("    %s was not possible: %v\n", s.second.name, impossible)
	}
	pause(ctx, max(s.lasts-s.after, s.secondLasts))
	return func() error {
		err := second()
		if impossible != nil {
			err = nil
		}
		return errors.Join(err, first(), c.heal())
	}, nil
}

// heal cleans up after two overlapping faults that prevented each other's undo.
func (c *chaos) heal() error {
	var errs []error
	for _, h := range c.lab.Hosts {
		if !h.Running() {
			errs = append(errs, h.On())
		}
		if !h.Witness {
			_ = h.Free(lab.MySQLDisk)
		}
	}
	return errors.Join(append(errs, c.lab.Heal())...)
}

// switchover requests a switchover. Under a heavy load, it may have to end a long statement to succeed.
func (c *chaos) switchover(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	on := c.lab.Hosts[c.rand.IntN(len(c.lab.Hosts))]
	command := "ha switchover"
	if c.layout.privileged && c.layout.heavy {
		command += " || ha switchover --end-blockers"
	}
	if out, err := exec.CommandContext(ctx, "sh", "-c", on.Enter()+" -c '"+command+"'").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (c *chaos) end(failed bool) {
	c.stop()
	c.clients.Wait()
	c.watch.done.Wait()
	for _, db := range c.hot {
		db.Close()
	}
	if c.scene != nil {
		c.scene.Stop()
	}
	if c.lab != nil {
		if failed {
			c.keepLogs()
		}
		c.lab.Down()
	}
	switch {
	case failed:
		lab.Keep(c.dir)
		fmt.Printf("logs and binary logs are in %s\n", c.dir)
	case !c.kept:
		_ = os.RemoveAll(c.dir)
	}
}

// keepLogs copies mysqld's logs to the directory of the agents' logs.
func (c *chaos) keepLogs() {
	for _, h := range c.lab.Hosts {
		for _, pattern := range []string{"mysqld.log", "data/binlog.*", "data/*relay*", "data/token", "data/ha.*"} {
			files, _ := filepath.Glob(h.Path(filepath.Join(lab.MySQLDisk, pattern)))
			for _, f := range files {
				if text, err := os.ReadFile(f); err == nil {
					_ = os.WriteFile(filepath.Join(c.dir, h.Name+"."+filepath.Base(f)), text, 0o600)
				}
			}
		}
	}
}
