package lab

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ha/internal/polltest"
	"ha/lab/load"
	"ha/lab/truth"
)

// pace is the least interval between a writer's rows. Three appliers on two cores must keep up,
// since a lagging replica leaves the ack set.
const pace = 10 * time.Millisecond

// ViaVIP returns the name of a client's writer that uses the virtual IP.
func ViaVIP(client string) string { return "vip from " + client }

// Scene is a lab under load. Writers run on every host, from the first client to every host, and
// from every client through the virtual IP. Every client also reads through the virtual IP.
type Scene struct {
	*Lab
	Load *load.Load

	servers []load.Server // for checks: on the hosts
	past    []load.Ack    // of earlier loads
	epoch   uint64        // before past began
	reads   *readers
	status  *truth.Watch // while the load runs
	falseOK error        // false oks of the status since the last check
}

// NewScene puts a healthy lab under load.
func (l *Lab) NewScene(ctx context.Context) (*Scene, error) {
	s := &Scene{Lab: l}
	for _, h := range l.Hosts {
		if !h.Witness {
			s.servers = append(s.servers, load.Server{Name: h.Name, DSN: l.LocalDSN(h.Name)})
		}
	}
	if err := load.CreateTable(ctx, s.servers); err != nil {
		return nil, err
	}
	st, err := l.Status(ctx)
	if err != nil {
		return nil, err
	}
	s.epoch = st.Epoch
	return s, s.Resume(ctx)
}

// Resume restarts the writers and readers.
func (s *Scene) Resume(ctx context.Context) error {
	writers := slices.Clone(s.servers)
	for _, h := range s.Hosts {
		if !h.Witness {
			writers = append(writers, load.Server{Name: h.Name, DSN: s.DSN(s.Clients[0].Name, h.Addr, 5*time.Second)})
		}
	}
	for _, c := range s.Clients {
		writers = append(writers, load.Server{Name: ViaVIP(c.Name), DSN: s.DSN(c.Name, VIP, time.Second)})
	}
	var err error
	s.Load, err = load.Start(ctx, writers, pace)
	if err != nil {
		return err
	}
	s.status = truth.Start(watched{s.Lab})
	s.reads, err = s.startReaders(ctx)
	return err
}

// Stop stops the writers and readers.
func (s *Scene) Stop() {
	if s.Load != nil {
		s.past = append(s.past, s.Load.Stop()...)
		s.Load = nil
		s.reads.end()
		s.falseOK = errors.Join(s.falseOK, s.status.Stop())
	}
}

// Acks returns the current load's acknowledgements in time order, filtered by keep.
func (s *Scene) Acks(keep func(server string) bool) []load.Ack {
	acks := s.Load.Acks()
	return slices.DeleteFunc(acks, func(a load.Ack) bool { return keep != nil && !keep(a.Server) })
}

// Direct reports whether a writer connects to a server directly, not through the virtual IP.
func (s *Scene) Direct(server string) bool {
	return slices.ContainsFunc(s.servers, func(x load.Server) bool { return x.Name == server })
}

// Grow waits until n more rows are acknowledged.
func (s *Scene) Grow(n int64, bound time.Duration) error {
	want := s.Load.Count() + n
	_, err := polltest.Until(context.Background(), bound, func() error {
		if has := s.Load.Count(); has < want {
			return fmt.Errorf("%d of %d rows acknowledged", has, want)
		}
		return nil
	})
	return err
}

// readers read each writer's newest row through the virtual IP.
type readers struct {
	stop context.CancelFunc
	done sync.WaitGroup

	mu      sync.Mutex
	samples []sample
}

// sample is the result of one read: when it was sent, and each writer's newest row.
type sample struct {
	at     time.Time
	newest map[int64]int64
}

const readEvery = 20 * time.Millisecond

func (s *Scene) startReaders(ctx context.Context) (*readers, error) {
	ctx, stop := context.WithCancel(ctx)
	r := &readers{stop: stop}
	for _, c := range s.Clients {
		db, err := sql.Open("mysql", s.DSN(c.Name, VIP, time.Second))
		if err != nil {
			stop()
			return nil, err
		}
		r.done.Go(func() {
			defer db.Close()
			tick := time.NewTicker(readEvery)
			defer tick.Stop()
			for ctx.Err() == nil {
				if one, err := read(ctx, db); err == nil {
					r.mu.Lock()
					r.samples = append(r.samples, one)
					r.mu.Unlock()
				}
				select {
				case <-ctx.Done():
				case <-tick.C:
				}
			}
		})
	}
	return r, nil
}

func (r *readers) end() { r.stop(); r.done.Wait() }

func read(ctx context.Context, db *sql.DB) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	c, err := db.Conn(ctx)
	if err != nil {
		return sample{}, err
	}
	defer c.Close()
	one := sample{time.Now(), map[int64]int64{}}
	rows, err := c.QueryContext(ctx, "SELECT writer, MAX(seq) FROM load_rows GROUP BY writer")
	if err != nil {
		return one, err
	}
	defer rows.Close()
	for rows.Next() {
		var writer, seq int64
		if err := rows.Scan(&writer, &seq); err != nil {
			return one, err
		}
		one.newest[writer] = seq
	}
	return one, rows.Err()
}

// stalest returns the age of the oldest row that a read missed although it was already acknowledged.
func stalest(samples []sample, acks []load.Ack) (worst time.Duration) {
	by := map[int64][]load.Ack{} // in order of time, which is that of seq
	for _, a := range acks {
		by[a.Row.Writer] = append(by[a.Row.Writer], a)
	}
	writers := slices.Collect(maps.Keys(by))
	for _, one := range samples {
		for _, w := range writers {
			own := by[w]
			i, _ := slices.BinarySearchFunc(own, one.newest[w]+1, func(a load.Ack, seq int64) int { return int(a.Row.Seq - seq) })
			if i < len(own) && own[i].At.Before(one.at) {
				worst = max(worst, one.at.Sub(own[i].At))
			}
		}
	}
	return worst
}
