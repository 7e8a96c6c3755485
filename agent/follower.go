package agent

import (
	"context"
)

// keepDescribed tells the cluster what this node is where that knew no word for it when the node
// joined.
func (a *Agent) keepDescribed(ctx context.Context) {
	s := a.fsm.State()
	if _, member := s.Member(a.id); !member || a.upToDate(s) {
		return
	}
	if _, err := a.describeSelf(ctx); err != nil {
		a.log.Debug("what this node is could not be told", "err", err)
	}
}

// keepDelay sees to the delay of a follower whose configuration has changed.
func (a *Agent) keepDelay(ctx context.Context) {
	t := a.trust.Load()
	if a.cfg.Delay == 0 || t == nil {
		return
	}
	server := t.admin
	if server == nil || !t.md.Alive() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askBound)
	defer cancel()
	if err := server.KeepDelay(ctx); err != nil {
		a.log.Debug("delay not set", "err", err)
	}
}
