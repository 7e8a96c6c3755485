package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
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
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+router.HTTP+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("Accept-Encoding", "identity")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	moved, err := 0.0, errors.New("the router has no metric "+movedMetric)
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		line := lines.Text()
		switch value := line[strings.LastIndexByte(line, ' ')+1:]; {
		case strings.HasPrefix(line, movedMetric):
			moved, err = strconv.ParseFloat(value, 64)
		case strings.HasPrefix(line, closedMetric) && value != "0":
			return 0, fmt.Errorf("the router closed sessions: %s", line)
		}
	}
	return int(moved), errors.Join(err, lines.Err())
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
