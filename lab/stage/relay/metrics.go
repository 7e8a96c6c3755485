package relay

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Metrics returns a router's metrics, rounded down. A key is a name with its labels.
func (r *Relay) Metrics(ctx context.Context) (map[string]int, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.HTTP+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept-Encoding", "identity")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	metrics := map[string]int{}
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		line := lines.Text()
		if space := strings.LastIndexByte(line, ' '); space > 0 && line[0] != '#' {
			value, err := strconv.ParseFloat(line[space+1:], 64)
			if err != nil {
				return nil, err
			}
			metrics[line[:space]] = int(value)
		}
	}
	return metrics, lines.Err()
}

// Commits counts the commits that crashes have interrupted, by what the router found out.
type Commits struct{ Committed, RolledBack, Unknown int }

// InterruptedCommits reads a router's counts since its start.
func (r *Relay) InterruptedCommits(ctx context.Context) (Commits, error) {
	metrics, err := r.Metrics(ctx)
	count := func(outcome string) int {
		return metrics[`ha_router_interrupted_commits_total{outcome="`+outcome+`"}`]
	}
	return Commits{count("committed"), count("rolled_back"), count("unknown")}, err
}

// UnknownPercent is the share of the commits whose outcome stayed unknown.
func (c Commits) UnknownPercent() float64 {
	return 100 * float64(c.Unknown) / float64(max(1, c.Committed+c.RolledBack+c.Unknown))
}

func (c Commits) String() string {
	return fmt.Sprintf("interrupted commits: %d committed, %d rolled back, %d unknown (%.2f %%)", c.Committed, c.RolledBack, c.Unknown, c.UnknownPercent())
}
