package main

import (
	"context"
	"fmt"
	"time"

	"ha/lab/bench/bare"
	"ha/lab/load"
)

// script fails over bare servers, alternating with ha. Its writers pause between its turns.
type script struct {
	wanted, every int // total rounds, and rounds of ha between two of them
	gaps          []time.Duration

	cluster *bare.Cluster // nil if not running
	servers []load.Server
	load    *load.Load
	primary *bare.Server
}

func (s *script) begin(ctx context.Context, base string, pace time.Duration) (err error) {
	s.cluster, err = bare.New(ctx, base)
	if err != nil {
		return err
	}
	s.servers, s.primary = s.cluster.Load(), s.cluster.Servers[0]
	if err := load.CreateTable(ctx, s.servers[:1]); err != nil {
		return err
	}
	s.load, err = load.Start(ctx, s.servers, pace)
	if err != nil {
		return err
	}
	s.load.Pause()
	return nil
}

func (s *script) end() {
	if s.load != nil {
		s.load.Stop()
	}
	if s.cluster != nil {
		s.cluster.Close()
		s.cluster = nil
	}
}

// turn runs a round of the script if one is due after this round of ha.
func (s *script) turn(ctx context.Context, round int) error {
	if len(s.gaps) == s.wanted || round%s.every != 0 {
		return nil
	}
	return s.round(ctx)
}

// round kills the primary, and waits until it is back as a replica.
func (s *script) round(ctx context.Context) error {
	s.load.Resume()
	defer s.load.Pause()
	if err := load.Settle(ctx, s.load); err != nil {
		return fmt.Errorf("bare semi-sync: %w", err)
	}
	old := s.primary
	f, err := load.Outage(ctx, s.load, old.Name, func() (err error) {
		s.primary, err = s.cluster.FailOver(ctx, old)
		return err
	})
	if err != nil {
		return fmt.Errorf("bare semi-sync: %w", err)
	}
	s.gaps = append(s.gaps, f.Gap)
	fmt.Printf("    by a script: %s killed, gap %s\n", old.Name, ms(f.Gap))
	if err := s.cluster.Replace(ctx, old, s.primary); err != nil {
		return fmt.Errorf("bare semi-sync: bring %s back: %w", old.Name, err)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return load.AwaitCaughtUp(ctx, s.servers, s.load)
}
