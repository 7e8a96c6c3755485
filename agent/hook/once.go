package hook

import (
	"context"
	"time"
)

// Once runs a single command as a [Runner] does: with a timeout, in its own process group, and with
// env added to the agent's environment.
func Once(ctx context.Context, argv, env []string, timeout time.Duration) Result {
	r := Runner{cfg: Config{Timeout: timeout, Env: func(Event) []string { return env }}}
	return r.run(ctx, Event{}, argv)
}
