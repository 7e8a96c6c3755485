package agent

import (
	"context"
	"time"

	"ha/status/explain"
)

// changed is told by the coordinator that another primary has settled. What this agent saw of the
// change is kept for `ha explain`: whoever coordinates next has not seen it.
func (a *Agent) changed(took time.Duration, switchover bool) {
	a.metrics.Outage(took, switchover)
	s, v, _, leading := a.coord.Status()
	if !leading {
		return
	}
	seen := explain.See(&s, &v)
	go func() { // the coordinator waits for nothing
		ctx, cancel := context.WithTimeout(context.Background(), operateBound)
		defer cancel()
		err := a.writePage(ctx, explain.Page, func(text string) (string, error) { return explain.Add(text, seen) })
		if err != nil {
			a.log.Debug("what was seen of the change is not kept", "epoch", seen.Epoch, "err", err)
		}
	}()
}
