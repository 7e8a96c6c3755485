package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ha/internal/wait"
	"ha/lab/stage"
)

// idleUsage describes the resource usage of the tool's processes without writes.
func (p *peer) idleUsage(ctx context.Context, period time.Duration) (string, error) {
	if err := wait.For(ctx, stage.Settles); err != nil {
		return "", err
	}
	shares, err := stage.Shares(ctx, period, p.used)
	if err != nil {
		return "", err
	}
	var each []string
	for _, name := range slices.Sorted(maps.Keys(shares)) {
		each = append(each, fmt.Sprintf("%s: %s", name, shares[name]))
	}
	return fmt.Sprintf("%s, idle for %s\n- %s", p.name, period, strings.Join(each, "\n- ")), nil
}
