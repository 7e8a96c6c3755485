package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/commands/sandbox"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/lab/stage/relay"
)

// Goals.
const (
	wantMemory = 30.0 // kB per session
	wantMove   = 1.5  // times the direct logins
)

const (
	activeSessions = 4
	// spareFiles is what a process needs besides two sockets for each idle session.
	spareFiles = 300
)

// idleBench is a router with many idle and a few active sessions.
type idleBench struct {
	st           *stage.Stage
	router       *relay.Relay
	idle, active *sessionSet
	emptyRSS     int // MB, before the idle sessions

	logins, moves, pauses []time.Duration
}

// idle measures the memory of idle sessions and the time to move them.
func idle(ctx context.Context) error {
	n, err := possibleSessions(*sessions)
	if err != nil {
		return err
	}
	b := new(idleBench)
	b.st, err = stage.UpWithSettings(ctx, *binary, *base, fmt.Sprint("max_connections=", n+200))
	if err != nil {
		return err
	}
	defer b.st.Down()
	if err := errors.Join(b.st.PrintVersion(ctx), b.st.Exec(ctx, "CREATE TABLE writes (id BIGINT AUTO_INCREMENT PRIMARY KEY)")); err != nil {
		return err
	}
	b.router, err = relay.Router(ctx, b.st, 7446, "--server-tls", "off")
	if err != nil {
		return err
	}
	defer b.router.Stop()
	b.active, err = logIn(ctx, b.router.Addr, activeSessions)
	if err != nil {
		return err
	}
	defer b.active.close()
	empty, err := b.router.Used()
	if err != nil {
		return err
	}
	b.emptyRSS = empty.RSS
	b.idle, err = logIn(ctx, b.router.Addr, n)
	if err != nil {
		return fmt.Errorf("%w\n%s", err, b.router.Log())
	}
	defer b.idle.close()
	return b.measure(ctx)
}

// possibleSessions returns want, or fewer if the limit on open files cannot be raised far enough.
func possibleSessions(want int) (int, error) {
	tooLow := load.FilesFor(2*want + spareFiles)
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0, err
	}
	if tooLow != nil {
		if want = (int(limit.Max) - spareFiles) / 2; want < 1 {
			return 0, tooLow
		}
		fmt.Printf("using only %d sessions: %v\n", want, tooLow)
	}
	limit.Cur = limit.Max // for the servers to inherit
	return want, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
}

func (b *idleBench) measure(ctx context.Context) error {
	if err := b.idle.check(ctx); err != nil {
		return err
	}
	memoryErr := b.checkMemory("after a login and a query")
	for i := range *moves {
		if err := b.round(ctx, i == 0); err != nil {
			return fmt.Errorf("%w\nthe end of the router's log:\n%s", err, b.router.Log())
		}
	}
	ratio := stage.Compare(b.moves, b.logins)
	fmt.Printf("%d idle sessions, medians of %d: moved in %d ms, direct logins %d ms, ratio %s; active sessions paused %d ms; all sessions work\n",
		len(b.idle.conns), *moves, stage.Median(b.moves).Milliseconds(), stage.Median(b.logins).Milliseconds(), ratio, stage.Median(b.pauses).Milliseconds())
	return errors.Join(memoryErr, b.checkMemory("after the moves"), ratio.AtMost(wantMove, "the time of direct logins"))
}

func (b *idleBench) checkMemory(when string) error {
	used, err := b.router.Used()
	if err != nil {
		return err
	}
	each := float64((used.RSS-b.emptyRSS)<<20) / 1000 / float64(len(b.idle.conns))
	fmt.Printf("router's RSS %s: %d MB (%d MB without idle sessions), %.1f kB per session\n", when, used.RSS, b.emptyRSS, each)
	if each > wantMemory {
		return stage.Missed("too large: %.1f kB per session %s, and the goal is %.0f", each, when, wantMemory)
	}
	return nil
}

// round times direct logins to a replica, and then a move to the same server. Two servers take turns.
func (b *idleBench) round(ctx context.Context, warmUp bool) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	primary, err := b.st.HealthyPrimary(ctx)
	if err != nil {
		return err
	}
	target := b.st.Nodes[0]
	if target == primary {
		target = b.st.Nodes[1]
	}
	if warmUp { // a server's first logins allocate memory that later ones reuse
		if _, err := b.directLogins(ctx, target); err != nil {
			return err
		}
	}
	var logins, move time.Duration
	usual, err := b.active.writeDuring(ctx, func() (err error) { logins, err = b.directLogins(ctx, target); return err })
	if err != nil {
		return err
	}
	if _, err := b.st.HealthyPrimary(ctx); err != nil {
		return err
	}
	pause, err := b.active.writeDuring(ctx, func() (err error) { move, err = b.move(ctx, target); return err })
	if err != nil {
		return err
	}
	fmt.Printf("%s to %s: moved in %d ms (slowest insert %d ms), direct logins %d ms (slowest insert %d ms)\n",
		primary.Name, target.Name, move.Milliseconds(), pause.Milliseconds(), logins.Milliseconds(), usual.Milliseconds())
	b.logins = append(b.logins, logins)
	b.moves = append(b.moves, move)
	b.pauses = append(b.pauses, pause)
	return b.idle.check(ctx)
}

// directLogins times as many logins as there are idle sessions, and closes them again.
func (b *idleBench) directLogins(ctx context.Context, target sandbox.Node) (time.Duration, error) {
	root, err := b.st.Root(target.Name)
	if err != nil {
		return 0, err
	}
	defer root.Close()
	empty := func(ctx context.Context) error {
		var n int
		err := root.QueryRowContext(ctx, "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE USER = ?", sandbox.AppUser).Scan(&n)
		if n > 0 {
			return fmt.Errorf("%s still has %d sessions", target.Name, n)
		}
		return err
	}
	if err := stage.Await(ctx, time.Minute, empty); err != nil {
		return 0, err
	}
	start := time.Now()
	direct, err := logIn(ctx, target.MySQL, len(b.idle.conns))
	if err != nil {
		return 0, err
	}
	took := time.Since(start)
	direct.close()
	return took, stage.Await(ctx, time.Minute, empty)
}

// move switches over, and returns the time from the target becoming writable until the last session has moved.
func (b *idleBench) move(ctx context.Context, target sandbox.Node) (time.Duration, error) {
	root, err := b.st.Root(target.Name)
	if err != nil {
		return 0, err
	}
	defer root.Close()
	before, err := readMoves(ctx, b.router)
	if err != nil {
		return 0, err
	}
	var took time.Duration
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		_, err := b.st.Switchover(ctx, "--to", target.Name)
		return err
	})
	group.Go(func() error {
		err := stage.Await(ctx, time.Minute, func(ctx context.Context) error { return writable(root.QueryRowContext(ctx, readOnlyQuery)) })
		if err != nil {
			return err
		}
		start := time.Now()
		err = awaitMoves(ctx, b.router, before+len(b.idle.conns)+activeSessions)
		took = time.Since(start)
		return err
	})
	err = group.Wait()
	return took, err
}
