package main

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"sync"
	"time"

	"ha/lab"
)

const (
	watchEvery = 20 * time.Millisecond
	// watchTimeout limits one poll, since a suspended server never responds.
	watchTimeout = 200 * time.Millisecond
)

// watch polls which hosts are writable and which hold the virtual IP. The result is only
// reported, never checked, because two hosts are never polled at the same instant.
type watch struct {
	done sync.WaitGroup

	mu    sync.Mutex
	hosts map[string]observation
	seen  seen
}

type observation struct {
	at             time.Time
	writable, held bool
}

// seen counts the observations since the last call of since.
type seen struct {
	looks, twoWritable, twoHolders int
}

func (w *watch) start(ctx context.Context, l *lab.Lab) error {
	w.hosts = make(map[string]observation)
	for _, h := range l.Hosts {
		if h.Witness {
			continue
		}
		db, err := l.Root(h.Name)
		if err != nil {
			return err
		}
		db.SetMaxOpenConns(1)
		w.done.Go(func() {
			defer db.Close()
			for ctx.Err() == nil {
				w.note(h.Name, one(ctx, db, h))
				pause(ctx, watchEvery)
			}
		})
	}
	return nil
}

func one(ctx context.Context, db *sql.DB, h *lab.Host) observation {
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	var ro bool
	l := observation{}
	if h.Running() {
		l.writable = db.QueryRowContext(ctx, "SELECT @@global.super_read_only").Scan(&ro) == nil && !ro
		if has, err := h.Addresses(); err == nil {
			l.held = slices.Contains(has, lab.VIP)
		}
	}
	l.at = time.Now()
	return l
}

func (w *watch) note(name string, l observation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hosts[name] = l
	w.seen.looks++
	writable, holders := 0, 0
	for _, o := range w.hosts {
		if l.at.Sub(o.at) > 2*watchEvery {
			continue // too old to be compared
		}
		if o.writable {
			writable++
		}
		if o.held {
			holders++
		}
	}
	if writable > 1 {
		w.seen.twoWritable++
	}
	if holders > 1 {
		w.seen.twoHolders++
	}
}

// since summarizes the observations since the last call and resets them.
func (w *watch) since() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.seen
	w.seen = seen{}
	return fmt.Sprintf("of %d looks %d saw two writable, %d two with the VIP", s.looks, s.twoWritable, s.twoHolders)
}
