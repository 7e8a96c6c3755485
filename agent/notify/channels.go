package notify

import (
	"context"
	"strconv"
	"time"

	"ha/api"
	"ha/config"
)

// Channels returns the configured notification channels.
func Channels(n *config.Notify) []Channel {
	var out []Channel
	if len(n.Command) > 0 {
		out = append(out, Command(n.Command))
	}
	if n.HasWebhook() {
		out = append(out, NewWebhook(n.URL, n.Headers))
	}
	return out
}

// Try sends a test message through one channel.
func Try(ctx context.Context, ch Channel, n *config.Notify, by string) error {
	ctx, cancel := context.WithTimeout(ctx, n.Timeout)
	defer cancel()
	now := time.Now().UTC()
	m := Message{ID: "test-" + strconv.FormatInt(now.UnixMilli(), 36), Event: Test, Severity: api.Info, Node: by,
		What: "the agent of " + by + " can send notifications", Since: now, Name: n.Name, By: by}
	m.Text = m.sentence()
	return ch.Send(ctx, m)
}
