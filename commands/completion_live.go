package commands

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/api/locate"
	"ha/commands/sandbox"
)

// completionTimeout limits the wait for node names after Tab is pressed.
const completionTimeout = 400 * time.Millisecond

// cluster queries the running cluster for node and setting names during shell completion.
type cluster struct {
	ctx  context.Context
	line line
}

// nodes returns the current members, or nil if no agent answers.
func (c *cluster) nodes() []candidate {
	if strings.HasPrefix(c.line.path, "ha sandbox ") {
		return withCompletionTimeout(c.ctx, func(context.Context) (out []candidate) {
			s, err := sandbox.Find(c.line.flags["dir"], c.line.flags["addr"])
			if err != nil {
				return nil
			}
			for _, n := range s.Nodes {
				out = append(out, candidate{n.Name, n.Agent})
			}
			return out
		})
	}
	return withCompletionTimeout(c.ctx, func(ctx context.Context) (out []candidate) {
		var self api.Self // an agent answers this request itself, even if the cluster has no coordinator
		if !c.get(ctx, api.PathSelf, &self) {
			return nil
		}
		for _, m := range self.State.Members {
			role := "replica"
			switch {
			case m.ID == self.State.Primary:
				role = "primary"
			case m.Witness:
				role = "witness"
			}
			out = append(out, candidate{m.Name, role})
		}
		slices.SortFunc(out, func(a, b candidate) int { return cmp.Compare(a.text, b.text) })
		return out
	})
}

// settings returns the settings of the cluster's policy.
func (c *cluster) settings() []candidate {
	return withCompletionTimeout(c.ctx, func(ctx context.Context) (out []candidate) {
		var p api.Policy
		if !c.get(ctx, api.PathPolicy, &p) {
			return nil
		}
		for _, s := range p.Settings {
			out = append(out, candidate{s.Name + "=", "is " + s.Value})
		}
		return out
	})
}

func (c *cluster) get(ctx context.Context, path string, doc any) bool {
	found, err := locate.Find(locate.Options{Config: cmp.Or(c.line.flags["config"], os.Getenv("HA_CONFIG")), Addr: c.line.flags["addr"]})
	if err != nil {
		return false
	}
	client, err := found.Client()
	if err != nil {
		return false
	}
	_, err = client.Get(ctx, path, doc)
	return err == nil
}

// withCompletionTimeout returns the result of ask, or nil after completionTimeout, even if ask
// is stuck in a DNS lookup or a disk read.
func withCompletionTimeout(ctx context.Context, ask func(context.Context) []candidate) []candidate {
	ctx, cancel := context.WithTimeout(ctx, completionTimeout)
	defer cancel()
	answer := make(chan []candidate, 1)
	go func() { answer <- ask(ctx) }()
	select {
	case words := <-answer:
		return words
	case <-ctx.Done():
		return nil
	}
}
