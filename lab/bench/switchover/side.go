package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"ha/lab/bench/bare"
	"ha/lab/load"
	"ha/lab/stage"
)

// side is one of the two clusters being compared. Its writers pause during the other's turn.
type side struct {
	name    string
	goal    float64 // the most that ha's median may be, as a multiple of this side's
	servers []load.Server
	load    *load.Load // nil: none yet
	writers int
	changed time.Time // when the primary was switched over last

	// exec executes a statement on all servers.
	exec func(ctx context.Context, statement string) error
	// awaitHealthy waits until a switchover is possible and returns the primary.
	awaitHealthy func(ctx context.Context) (primary string, err error)
	// switchOver makes another server the primary.
	switchOver func(ctx context.Context, primary string) error
	// explain prints what happened in a round that was aborted or had a gap above tooLong.
	explain func(from, to time.Time)
	tooLong time.Duration
	// note adds the steps of the last switchover.
	note func(context.Context, *stage.Timeline) error
}

// byAgents returns the side for an ha sandbox.
func byAgents(st *stage.Stage, tooLong time.Duration) *side {
	return &side{servers: st.Servers,
		exec: func(ctx context.Context, statement string) error {
			for _, n := range st.Nodes {
				db, err := st.Root(n.Name)
				if err == nil {
					_, err = db.ExecContext(ctx, statement)
					db.Close()
				}
				if err != nil {
					return fmt.Errorf("%s: %s: %w", n.Name, statement, err)
				}
			}
			return nil
		},
		awaitHealthy: func(ctx context.Context) (string, error) {
			if _, err := st.AwaitHealthy(ctx, nil); err != nil {
				return "", err
			}
			return st.Primary(ctx)
		},
		switchOver: func(ctx context.Context, _ string) error { return ask(ctx, st) },
		explain:    func(from, to time.Time) { st.Explain(from, from, to) },
		tooLong:    tooLong,
		note:       func(ctx context.Context, t *stage.Timeline) error { return t.Note(ctx, st) },
	}
}

// byScript returns the side for bare servers, which shows the cost of the machine and MySQL alone.
func byScript(c *bare.Cluster) *side {
	primary := c.Servers[0]
	return &side{name: "a script with bare semi-sync", servers: c.Load(),
		exec: func(ctx context.Context, statement string) error {
			for _, s := range c.Servers {
				if err := s.Exec(ctx, statement); err != nil {
					return err
				}
			}
			return nil
		},
		awaitHealthy: func(context.Context) (string, error) { return primary.Name, nil },
		switchOver: func(ctx context.Context, _ string) (err error) {
			primary, err = c.SwitchOver(ctx, primary)
			return err
		},
		explain: func(time.Time, time.Time) {},
		note:    func(context.Context, *stage.Timeline) error { return nil },
	}
}

func (b *side) prepare(ctx context.Context) error { return load.CreateTable(ctx, b.servers) }

// begin starts the writers, paused until their turn.
func (b *side) begin(ctx context.Context, writers int, pace time.Duration) error {
	earlier := b.stop()
	b.writers = writers
	// Allow twice as many connections, since killed sessions still count briefly.
	if err := b.exec(ctx, fmt.Sprintf("SET GLOBAL max_connections = %d", 100+2*writers)); err != nil {
		return err
	}
	l, err := load.Roam(ctx, b.servers, writers, pace)
	if err != nil {
		return err
	}
	l.Continue(earlier)
	l.Pause()
	b.load = l
	return nil
}

// stop stops the writers and returns all acknowledgements.
func (b *side) stop() []load.Ack {
	if b.load == nil {
		return nil
	}
	return b.load.Stop()
}

// waits are how long clients waited, round by round.
type waits struct {
	gaps  []time.Duration // in which no row was acknowledged
	worst []time.Duration // of the slowest writer
	usual []time.Duration // of the slowest writer without a switchover
	steps stage.Timeline

	givenUp int // aborted switchovers, which do not affect clients
}

func (w *waits) String() string {
	ms := func(d []time.Duration, p int) int64 { return stage.Percentile(d, p).Milliseconds() }
	text := fmt.Sprintf("%d times, client-seen gap p50 %d ms p95 %d ms max %d ms; the slowest writer p50 %d ms max %d ms (%d ms when nothing happens)",
		len(w.gaps), ms(w.gaps, 50), ms(w.gaps, 95), ms(w.gaps, 100), ms(w.worst, 50), ms(w.worst, 100), ms(w.usual, 50))
	if w.givenUp > 0 {
		text += fmt.Sprintf("; %d were given up", w.givenUp)
	}
	return text
}

// round waits for a healthy cluster, switches over and records how long clients waited.
func (b *side) round(ctx context.Context, w *waits, idle bool) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	old, err := b.awaitHealthy(ctx)
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Until(b.changed.Add(settleTime))):
	}
	if err := load.AwaitCaughtUp(ctx, b.servers, b.load); err != nil {
		return err
	}
	if idle {
		end, err := b.idle(ctx, old)
		if err != nil {
			return err
		}
		defer end()
	}
	if err := b.load.Warm(ctx); err != nil {
		return err
	}
	resumed := time.Now()
	b.load.Resume()
	defer b.load.Pause()
	if err := b.allWrite(ctx, resumed); err != nil {
		return err
	}
	quiet := time.Now() // no writer has a backlog from here on
	if err := b.allWrite(ctx, quiet); err != nil {
		return err
	}
	at := time.Now()
	err = b.switchOver(ctx, old)
	if errors.Is(err, errGivenUp) {
		w.givenUp++
		fmt.Println(err)
		b.explain(at, time.Now())
		return nil
	}
	if err != nil {
		return err
	}
	b.changed = time.Now()
	first, err := b.load.AwaitOther(ctx, old, at)
	if err != nil {
		return err
	}
	if err := b.allWrite(ctx, first.At); err != nil {
		return err
	}
	acks, to := b.load.Acks(), time.Now()
	gap, gapBegan := load.LongestGap(acks, at, to)
	worst := load.WorstWriter(acks, at, to)
	w.gaps, w.worst = append(w.gaps, gap), append(w.worst, worst)
	w.usual = append(w.usual, load.WorstWriter(acks, quiet, at))
	if gap > b.tooLong {
		b.explain(at, to)
	}
	fmt.Printf("%s to %s: gap %d ms from %d ms on, slowest writer %d ms\n",
		old, first.Server, gap.Milliseconds(), gapBegan.Sub(at).Milliseconds(), worst.Milliseconds())
	return b.note(ctx, &w.steps)
}

// allWrite waits until each writer has had an OK after since, and 100 rows were written in total.
func (b *side) allWrite(ctx context.Context, since time.Time) error {
	for before := b.load.Count(); b.load.WroteSince(since) < b.writers || b.load.Count() < before+100; {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%d of %d writers write: %w", b.load.WroteSince(since), b.writers, ctx.Err())
		case <-time.After(5 * time.Millisecond):
		}
	}
	return nil
}

// idle opens a transaction that writes a row and then does nothing.
func (b *side) idle(ctx context.Context, server string) (end func(), err error) {
	i := slices.IndexFunc(b.servers, func(s load.Server) bool { return s.Name == server })
	if i < 0 {
		return nil, fmt.Errorf("no server %q", server)
	}
	db, err := sql.Open("mysql", b.servers[i].DSN)
	if err != nil {
		return nil, err
	}
	tx, err := db.BeginTx(ctx, nil)
	if err == nil {
		_, err = tx.ExecContext(ctx, fmt.Sprintf("INSERT INTO load_rows VALUES (%d, 1)", -time.Now().UnixNano()))
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return func() {
		_ = tx.Rollback()
		db.Close()
	}, nil
}
