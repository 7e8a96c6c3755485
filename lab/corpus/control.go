package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ha/commands/sandbox"
	"ha/lab/stage"
)

// reference is what a test does on stock servers.
type reference struct {
	LeftOut    string // the reason, if the test is not usable
	Detail     string
	Output     []byte
	Statements int
	Tables     snapshot
	// Differs names the tables and lists of GTIDs that are different on a stock replica.
	Differs []string
	// Diverges is set if a stock replica has other rows or more transactions than its source.
	Diverges bool
	// OtherEngine is set if a table has another engine on a stock replica. A session's default engine is not logged.
	OtherEngine bool
}

// control is a source and a replica without ha. It plays one test at a time, so whatever happens is due to that test.
// Its servers start when they are needed.
type control struct {
	run             *run
	engine          string
	dir             string
	addr            string
	processes       []*exec.Cmd
	source, replica server
}

// reference returns the result of a direct run, from the cache if possible.
func (c *control) reference(ctx context.Context, t *test) (reference, error) {
	key := digest(fmt.Sprint(t.script, t.schema, t.prepared, c.run.cpuLimit, c.run.flavor.myCnf(c.engine)))
	file := filepath.Join(c.run.cache, key+".json")
	var ref reference
	if readJSON(file, &ref) == nil {
		return ref, nil
	}
	ref, err := c.play(ctx, t, c.run.cpuLimit)
	if err != nil {
		return ref, err
	}
	return ref, writeJSON(file, ref)
}

// play runs a test directly. It returns an error only if no test could be run.
func (c *control) play(ctx context.Context, t *test, cpuLimit time.Duration) (reference, error) {
	if c.processes == nil {
		if err := c.start(ctx); err != nil {
			c.stop()
			return reference{}, fmt.Errorf("start the stock servers: %w", err)
		}
	}
	limited, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	ref, err := c.observe(limited, t, cpuLimit)
	if err == nil {
		err = c.cleanUp(limited, ref)
	}
	if err != nil || ref.Diverges {
		c.stop()
	}
	switch {
	case ref.LeftOut != "":
	case errors.Is(err, errApplier):
		ref = reference{LeftOut: "stops a stock replica", Detail: err.Error()}
	case err != nil:
		ref = reference{LeftOut: "leaves the stock servers unusable", Detail: err.Error()}
	}
	return ref, ctx.Err()
}

func (c *control) cleanUp(ctx context.Context, ref reference) error {
	limit := patience
	if ref.LeftOut != "" {
		limit = 10 * time.Second // new servers are cheaper than a long wait
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return errors.Join(c.source.endSessions(ctx), c.source.dropSchemas(ctx), c.source.awaitReplicas(ctx, c.replica))
}

var errSlow = errors.New("exceeded the limit of CPU time")

func (c *control) observe(ctx context.Context, t *test, cpuLimit time.Duration) (reference, error) {
	sourceStart, sourceErr := c.source.logEnd(ctx, c.run.flavor)
	replicaStart, replicaErr := c.replica.logEnd(ctx, c.run.flavor)
	if err := errors.Join(sourceErr, replicaErr, c.source.createSchemas(ctx, t)); err != nil {
		return reference{}, err
	}
	p := c.run.newPlayer(ctx, t, c.addr, nil)
	go limitCPU(p, c.processes[0].Process.Pid, cpuLimit)
	p.advance(time.Minute)
	switch {
	case errors.Is(p.err, errSlow) || errors.Is(p.err, errStalled):
		return reference{LeftOut: "is slow", Detail: p.err.Error()}, nil
	case p.err != nil:
		return reference{LeftOut: "fails or skips itself on a stock server", Detail: p.err.Error()}, nil
	}
	if err := c.source.endSessions(ctx); err != nil {
		return reference{}, err
	}
	schemas, err := c.source.schemas(ctx)
	if slices.ContainsFunc(schemas, func(name string) bool { return !strings.HasPrefix(name, t.schema) }) {
		return reference{LeftOut: "leaves a schema that is not its own"}, nil
	}
	if err := errors.Join(err, c.source.awaitReplicas(ctx, c.replica)); err != nil {
		return reference{}, err
	}

	tables, sourceErr := c.source.snapshot(ctx)
	replicated, replicaErr := c.replica.snapshot(ctx)
	if err := errors.Join(sourceErr, replicaErr); err != nil {
		return reference{}, err
	}
	ref := reference{Output: []byte(p.output), Statements: p.relay.count(), Tables: tables, Differs: tables.differences(replicated)}
	ref.Diverges = len(ref.Differs) > 0
	for name := range tables {
		ref.OtherEngine = ref.OtherEngine || tables[name].table.engine != replicated[name].table.engine
	}
	sent, sourceErr := c.source.gtidsSince(ctx, sourceStart)
	logged, replicaErr := c.replica.gtidsSince(ctx, replicaStart)
	for _, name := range sent.differences(logged) {
		ref.Differs = append(ref.Differs, name)
		ref.Diverges = ref.Diverges || logged[name].Rows >= sent[name].Rows
	}
	return ref, errors.Join(sourceErr, replicaErr)
}

// limitCPU aborts a test that costs the server too much. Unlike elapsed time, CPU time hardly depends on the machine's load.
func limitCPU(p *player, pid int, limit time.Duration) {
	before, err := stage.UsedBy(pid)
	for now := before; err == nil; now, err = stage.UsedBy(pid) {
		if now.CPU-before.CPU > limit {
			p.abort(errSlow)
			return
		}
		select {
		case <-p.done:
			return
		case <-time.After(50 * time.Millisecond):
		}
	}
	p.abort(err)
}

func (c *control) start(ctx context.Context) error {
	number := c.run.controls.Add(1)
	host := fmt.Sprintf("127.1.%d.%d", number/256, number%256)
	c.addr = host + ":3306"
	c.dir = filepath.Join(c.run.scratch, fmt.Sprint("stock", number))
	settings := c.run.flavor.myCnf(c.engine)
	err := errors.Join(os.Mkdir(c.dir, 0o700), c.run.linkData(c.dir), os.WriteFile(c.dir+"/my.cnf", settings, 0o600))
	if err != nil {
		return err
	}
	c.source, err = c.startServer(ctx, "1", "--bind-address="+host)
	if err != nil {
		return err
	}
	c.replica, err = c.startServer(ctx, "2", "--skip-networking")
	if err != nil {
		return err
	}
	for _, s := range []server{c.source, c.replica} {
		if err := stage.Await(ctx, patience, s.PingContext); err != nil {
			return err
		}
	}
	if err := c.source.setUp(ctx, c.run.flavor); err != nil {
		return err
	}
	if err := c.replica.exec(ctx, fmt.Sprintf(c.run.flavor.autoPosition, host), "START REPLICA"); err != nil {
		return err
	}
	return c.source.awaitReplicas(ctx, c.replica)
}

func (c *control) startServer(ctx context.Context, id, network string) (server, error) {
	template, err := c.run.template()
	if err != nil {
		return server{}, err
	}
	dir := filepath.Join(c.dir, id)
	if err := errors.Join(os.Mkdir(dir, 0o700), sandbox.CopyData(template, dir+"/data")); err != nil {
		return server{}, err
	}
	args := []string{"--defaults-file=" + c.dir + "/my.cnf", "--user=root", "--datadir=" + dir + "/data", "--tmpdir=" + dir,
		"--socket=" + dir + "/socket", "--pid-file=" + dir + "/pid", "--log-error=" + c.run.dir + "/stock.log",
		"--log-bin=binlog", "--server-id=" + id, network}
	cmd := stage.Command(ctx, c.run.mysqld, append(args, c.run.flavor.stockOptions...)...)
	cmd.SysProcAttr.Setsid = true // like the servers of a sandbox
	if err := cmd.Start(); err != nil {
		return server{}, err
	}
	c.processes = append(c.processes, cmd)
	return connect(dir + "/socket")
}

func (c *control) stop() {
	for _, s := range []server{c.source, c.replica} {
		if s.DB != nil {
			s.Close()
		}
	}
	for _, cmd := range c.processes {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	c.processes = nil
	os.RemoveAll(c.dir)
}
