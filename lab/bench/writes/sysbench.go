package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

func (c *column) sysbench(ctx context.Context, args ...string) *exec.Cmd {
	// With the default distribution, such small tables would measure the waits for row locks. Deadlocks are retried.
	return c.login.Sysbench(ctx, append([]string{"--mysql-ignore-errors=1213,1020", "--rand-type=uniform",
		"oltp_write_only", "--tables=4", "--table-size=10000"}, args...)...)
}

// startSysbench returns when all clients have connected. They end by themselves after period.
func (c *column) startSysbench(ctx context.Context, clients int, period time.Duration) (finish, error) {
	cmd := c.sysbench(ctx, fmt.Sprintf("--threads=%d", clients), fmt.Sprintf("--time=%.0f", period.Seconds()), "--histogram=on", "run")
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	var out strings.Builder
	for lines := bufio.NewScanner(io.TeeReader(pipe, &out)); lines.Scan(); {
		if lines.Text() == "Threads started!" {
			break
		}
	}
	return func() ([]time.Duration, error) {
		_, err := io.Copy(&out, pipe)
		if err := errors.Join(err, cmd.Wait()); err != nil {
			return nil, fmt.Errorf("sysbench: %w\n%s", err, &out)
		}
		return parseHistogram(out.String()), nil
	}, nil
}

// parseHistogram returns a latency for each transaction in sysbench's histogram.
func parseHistogram(out string) (took []time.Duration) {
	for line := range strings.Lines(out) {
		value, bar, _ := strings.Cut(line, "|")
		latency, err := time.ParseDuration(strings.TrimSpace(value) + "ms")
		if count, _ := strconv.Atoi(strings.Trim(bar, "* \n")); err == nil {
			took = append(took, slices.Repeat([]time.Duration{latency}, count)...)
		}
	}
	return took
}
