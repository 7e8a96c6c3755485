package locate

import (
	"context"
	"time"
)

// Ask sends one query to the first of a cluster's agents that answers, and leaves no connection open.
func Ask[T any](ctx context.Context, c Cluster, path string, timeout time.Duration) (reply T, err error) {
	client, err := c.Client()
	if err != nil {
		return reply, err
	}
	defer client.HTTP.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err = client.Get(ctx, path, &reply)
	return reply, err
}
