package main

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/commands/sandbox"
	"ha/internal/coded"
)

const (
	switchoversPerTest = 3
	switchoverAttempts = 4
	concurrentTests    = 4
)

var (
	defaultsToCSV = regexp.MustCompile(`(?i)storage_engine\W+csv`)
	altersTable   = regexp.MustCompile(`(?i)\balter\s+table\b`)
)

// needsOnePrimary reports whether a change of primary in mid-test could stop a stock replica too. A session's default
// engine is not logged, so only the first primary would use it. It could not apply another engine's UPDATE to a CSV
// table, or an ALTER TABLE that only the other engine accepts.
func (t *test) needsOnePrimary() bool {
	altersOtherEngine := t.direct.OtherEngine && altersTable.MatchString(t.script)
	return altersOtherEngine || defaultsToCSV.MatchString(t.script)
}

// switchovers plays the tests through the router while the primary changes, and then compares the servers.
func (b *batch) switchovers(ctx context.Context) error {
	c := &b.cluster
	if err := c.catchUp(ctx); err != nil {
		return err
	}
	starts, err := b.logEnds(ctx)
	if err != nil {
		return err
	}
	if err := b.playRouted(ctx, switchoversPerTest); err != nil {
		return err
	}
	if err := b.compareReplicas(ctx); err != nil {
		return err
	}
	if err := b.compareGTIDs(ctx, starts, c.primary); err != nil {
		return err
	}
	return c.source().dropSchemas(ctx)
}

// playRouted plays all tests through the router, and judges their answers. Before each switchover, every test runs up to a
// statement that the seed chooses, so a few switchovers interrupt all tests, at places that can be reproduced.
func (b *batch) playRouted(ctx context.Context, switchovers int) error {
	c := &b.cluster
	if err := c.source().createSchemas(ctx, b.tests...); err != nil {
		return err
	}
	playing, cancel := context.WithCancel(ctx)
	defer cancel()
	var players []*player
	for _, t := range b.tests {
		stops := random(b.run.seed, "stops of "+t.name).Perm(t.direct.Statements)
		stops = stops[:min(switchovers, len(stops))]
		slices.Sort(stops)
		if switchovers > 0 && t.needsOnePrimary() {
			b.note("tests not interrupted, because only the first primary would use their default engine", t.name)
			stops = nil
		}
		p := b.run.newPlayer(playing, t, c.Router.Write, stops)
		if switchovers > 0 {
			p.relay.routerLog = c.NodeDir(sandbox.RouterName) + "/router.log"
		}
		players = append(players, p)
	}
	advanceAll(players)
	for range switchovers {
		if err := b.switchOver(ctx); err != nil {
			return err
		}
		advanceAll(players)
	}
	for _, p := range players {
		if err := ctx.Err(); err != nil {
			return err
		}
		if p.stops > 0 {
			b.count("interruptions of tests", p.stops)
		}
		if err := b.judgeAnswers(ctx, p); err != nil {
			return err
		}
	}
	return c.source().endSessions(ctx)
}

func advanceAll(players []*player) {
	var group errgroup.Group
	group.SetLimit(concurrentTests)
	for _, p := range players {
		group.Go(func() error {
			p.advance(patience)
			return nil
		})
	}
	_ = group.Wait() // each player keeps its error
}

func (b *batch) switchOver(ctx context.Context) error {
	c := &b.cluster
	if err := c.catchUp(ctx); err != nil {
		return err
	}
	_, err := c.Switchover(ctx)
	// ha gives a switchover up while a host is overloaded. The sessions must survive that too.
	for attempt := 1; attempt < switchoverAttempts && err != nil && strings.Contains(err.Error(), coded.CodeGivenUp); attempt++ {
		b.note("switchovers given up", err.Error())
		time.Sleep(15 * time.Second)
		_, err = c.Switchover(ctx)
	}
	if err != nil {
		return err
	}
	b.count("changes of primary", 1)
	return c.findPrimary(ctx)
}

func (b *batch) compareReplicas(ctx context.Context) error {
	c := &b.cluster
	if err := c.catchUp(ctx); err != nil {
		return err
	}
	want, err := c.source().snapshot(ctx)
	if err != nil {
		return err
	}
	for _, name := range c.replicas() {
		got, err := c.servers[name].snapshot(ctx)
		if err != nil {
			return err
		}
		b.compare("tables on replicas", want, got)
	}
	return nil
}

func (b *batch) logEnds(ctx context.Context) (map[string]logPosition, error) {
	ends := map[string]logPosition{}
	for name, s := range b.cluster.servers {
		end, err := s.logEnd(ctx, b.run.flavor)
		if err != nil {
			return nil, err
		}
		ends[name] = end
	}
	return ends, nil
}

// compareGTIDs compares what the other servers have logged since starts with what origin has.
func (b *batch) compareGTIDs(ctx context.Context, starts map[string]logPosition, origin string) error {
	want, originErr := b.cluster.servers[origin].gtidsSince(ctx, starts[origin])
	for name, s := range b.cluster.servers {
		if name == origin {
			continue
		}
		got, err := s.gtidsSince(ctx, starts[name])
		if err := errors.Join(originErr, err); err != nil {
			return err
		}
		b.compare("lists of GTIDs on replicas", want, got)
	}
	return nil
}
