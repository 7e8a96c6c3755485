// This file answers the routers' questions about interrupted commits.

package routers

import (
	"context"
	"time"

	"ha/api/routing"
)

const (
	// resolveTimeout limits a question, including the wait for its turn.
	resolveTimeout = 30 * time.Second
	// Of the questions of all routers, maxResolving are worked on at once, and those beyond maxOpen are refused.
	maxResolving = 256
	maxOpen      = 20_000
)

// resolver limits the calls of [Sources.Resolve].
type resolver struct {
	resolve         func(context.Context, routing.Commit) routing.Outcome
	open, resolving chan struct{} // one element for each such question
}

func newResolver(resolve func(context.Context, routing.Commit) routing.Outcome) *resolver {
	return &resolver{resolve, make(chan struct{}, maxOpen), make(chan struct{}, maxResolving)}
}

// ask has reply called once. It does not block.
func (r *resolver) ask(ctx context.Context, q routing.Question, reply func(routing.Answer)) {
	select {
	case r.open <- struct{}{}:
		go func() {
			reply(routing.Answer{ID: q.ID, Outcome: r.outcome(ctx, q.Commit)})
			<-r.open
		}()
	default:
		reply(routing.Answer{ID: q.ID, Outcome: routing.Outcome{Why: "the agent has too many commits to look up"}})
	}
}

func (r *resolver) outcome(ctx context.Context, commit routing.Commit) routing.Outcome {
	if r.resolve == nil {
		return routing.Outcome{Why: "the agent cannot look up commits"}
	}
	asked := time.Now()
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	select {
	case r.resolving <- struct{}{}:
		defer func() { <-r.resolving }()
		commit.Age += time.Since(asked)
		return r.resolve(ctx, commit)
	case <-ctx.Done():
		return routing.Outcome{Why: "the agent was busy with other commits"}
	}
}
