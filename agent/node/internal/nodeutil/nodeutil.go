// Package nodeutil holds the timeouts that the parts of a node share.
package nodeutil

import "time"

const (
	// QueryTimeout is the timeout for one query to mysqld. A server that answers no query for this long counts as hung.
	QueryTimeout = time.Second
	// SendTimeout is the timeout for one call to the coordinator. It must exceed the round-trip time of a slow network.
	SendTimeout = 2 * time.Second
)
