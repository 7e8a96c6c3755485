package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"ha/lab/stage"
)

// player is one run of mysqltest.
type player struct {
	test   *test
	relay  *relay
	abort  context.CancelCauseFunc
	held   chan struct{}
	resume chan struct{}
	done   chan struct{}
	stops  int // how often it was held

	// These are valid when done is closed.
	output string
	err    error
}

// routerError ends a test when the router has closed one of its sessions or rolled back a transaction, and said so.
type routerError string

func (e routerError) Error() string { return string(e) }

var errStalled = errors.New("did not finish in time")

// newPlayer prepares to play a test on the server at addr. It starts at the first call of advance.
func (r *run) newPlayer(ctx context.Context, t *test, addr string, stops []int) *player {
	ctx, abort := context.WithCancelCause(ctx)
	p := &player{test: t, abort: abort, held: make(chan struct{}, len(stops)), resume: make(chan struct{}), done: make(chan struct{})}
	awaitResume := func() {
		select {
		case <-p.resume:
		case <-ctx.Done():
		}
	}
	p.relay = &relay{
		target:  addr,
		stops:   stops,
		locking: map[net.Conn]bool{},
		hold: func() {
			p.held <- struct{}{}
			awaitResume()
		},
		refused: func(message string) {
			abort(routerError(message))
			<-p.done
		},
	}
	go func() {
		defer close(p.done)
		defer abort(nil)
		awaitResume()
		p.output, p.err = r.mysqltest(ctx, t, p.relay)
		if p.err != nil && ctx.Err() != nil {
			p.err = context.Cause(ctx)
		}
	}()
	return p
}

// advance plays the test up to its next stop or its end.
func (p *player) advance(limit time.Duration) {
	timer := time.AfterFunc(limit, func() { p.abort(errStalled) })
	defer timer.Stop()
	select {
	case p.resume <- struct{}{}:
	case <-p.done:
	}
	select {
	case <-p.held:
		p.stops++
	case <-p.done:
	}
}

// mysqltest runs the suite's client through a relay, and returns the statements and answers that it printed.
func (r *run) mysqltest(ctx context.Context, t *test, through *relay) (string, error) {
	dir := filepath.Join(r.scratch, t.schema)
	tmp := filepath.Join(dir, "tmp")
	file := filepath.Join(dir, "script.test")
	defer os.RemoveAll(dir)
	script := pauseAfterDisconnects(t.script)
	if t.prepared && r.flavor.executesTwice {
		script = executeOnce(script)
	}
	if err := errors.Join(os.MkdirAll(tmp, 0o700), r.linkData(dir), os.WriteFile(file, []byte(script), 0o600)); err != nil {
		return "", err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	go through.serve(ctx, listener)
	port := strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)

	args := []string{"--no-defaults", "--protocol=tcp", "--host=127.0.0.1", "--port=" + port, "--socket=" + dir + "/none",
		"--user=root", "--database=" + t.schema, "--max-connect-retries=1", "--tmpdir=" + tmp, "--logdir=" + dir,
		"--test-file=" + file, r.flavor.withoutTLS}
	if t.prepared {
		args = append(args, "--ps-protocol")
	}
	cmd := stage.Command(ctx, r.client, args...)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "MYSQL_TEST_DIR=" + dir, "MYSQLTEST_VARDIR=" + dir, "MYSQL_TMP_DIR=" + tmp,
		"MASTER_MYPORT=" + port, "MTR_COMBINATION_TIMESTAMP=1"}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %.600s", err, strings.Join(strings.Fields(stderr.String()), " "))
	}
	return strings.ReplaceAll(string(out), r.scratch, "SCRATCH"), err
}

// linkData makes the suite's data files appear in dir. Tests expect them two levels above the server's data directory.
func (r *run) linkData(dir string) error {
	return errors.Join(os.Symlink(r.suite+"/std_data", dir+"/std_data"), os.Symlink(r.suite+"/suite", dir+"/suite"))
}
