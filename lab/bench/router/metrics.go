package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"ha/internal/wait"
	"ha/lab/stage/relay"
)

const (
	movedMetric  = "ha_router_sessions_moved_total"
	closedMetric = "ha_router_sessions_closed_total"
	// scrapeEvery is not shorter because each scrape makes the router visit all sessions.
	scrapeEvery = 50 * time.Millisecond
)

// readMoves returns how many sessions the router has moved. It fails if the router has closed one instead.
func readMoves(ctx context.Context, router *relay.Relay) (int, error) {
	metrics, err := router.Metrics(ctx)
	if err != nil {
		return 0, err
	}
	for series, value := range metrics {
		if strings.HasPrefix(series, closedMetric) && value != 0 {
			return 0, fmt.Errorf("the router closed %d sessions: %s", value, series)
		}
	}
	moved, found := metrics[movedMetric]
	if !found {
		return 0, errors.New("the router has no metric " + movedMetric)
	}
	return moved, nil
}

// awaitMoves waits until the router has moved want sessions since its start.
func awaitMoves(ctx context.Context, router *relay.Relay, want int) error {
	for {
		moved, err := readMoves(ctx, router)
		if err != nil || moved >= want {
			return err
		}
		if err := wait.For(ctx, scrapeEvery); err != nil {
			return fmt.Errorf("%d sessions have not moved: %w", want-moved, err)
		}
	}
}
