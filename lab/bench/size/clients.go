package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"ha/lab/load"
)

const (
	usualClients = 100
	polls        = 10 // the fastest one counts
)

// measureClients times polling and disconnecting with few and with many idle connections.
func (b *bench) measureClients(ctx context.Context) error {
	if b.clients == 0 {
		return nil
	}
	if err := load.FilesFor(b.clients + 500); err != nil {
		return err
	}
	s, err := b.open(ctx, "clients", fmt.Sprintf("--max-connections=%d", b.clients+100), "--back-log=4096", "--open-files-limit=65535")
	if err != nil {
		return err
	}
	defer s.end()
	if _, err := s.root.ExecContext(ctx, "CREATE USER app"); err != nil {
		return err
	}
	var look, ended [2]time.Duration
	for i, n := range []int{usualClients, b.clients} {
		c, err := load.Idle(ctx, fmt.Sprintf("app@tcp(%s)/", net.JoinHostPort(s.Config().Host, fmt.Sprint(s.Config().Port))), n)
		if err != nil {
			return fmt.Errorf("%d connections: %w", n, err)
		}
		look[i], err = s.poll(ctx)
		if err != nil {
			return err
		}
		ended[i], err = s.cutOff(ctx, c)
		if err != nil {
			return err
		}
	}
	b.count("connections", usualClients, b.clients)
	b.took("one poll of the server", look[0], look[1], maxPoll)
	b.took("ending them", ended[0], ended[1], maxEnd)
	return nil
}

// poll returns the fastest of several calls of Status.
func (s *server) poll(ctx context.Context) (time.Duration, error) {
	best := time.Duration(0)
	for i := range polls {
		limited, cancel := context.WithTimeout(ctx, setupTimeout)
		began := time.Now()
		_, err := s.Monitor.Status(limited)
		took := time.Since(began)
		cancel()
		if err != nil {
			return 0, err
		}
		if i == 0 || took < best {
			best = took
		}
	}
	return best, nil
}

// cutOff disconnects the server's clients, as a fence does, and returns the time until the last is gone.
func (s *server) cutOff(ctx context.Context, c *load.Idlers) (time.Duration, error) {
	defer c.Close()
	var cut sync.WaitGroup
	for _, socket := range c.Sockets {
		cut.Go(func() { _, _ = socket.Read(make([]byte, 1)) })
	}
	limited, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	began := time.Now()
	err := s.Primary.KillClients(limited)
	stop := context.AfterFunc(limited, func() {
		for _, socket := range c.Sockets {
			_ = socket.Close()
		}
	})
	defer stop()
	cut.Wait()
	took := time.Since(began)
	if limited.Err() != nil {
		err = errors.Join(err, errors.New("not all clients were disconnected"))
	}
	return took, err
}
