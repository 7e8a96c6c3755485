// Package nodeutil holds the timeouts that the parts of a node share.
package nodeutil

import "time"

const (
	// QueryTimeout limits one query to mysqld. A server that answers none for this long counts as hung.
	QueryTimeout = time.Second
	// SendTimeout limits one call to the coordinator. It must exceed the round trip of a bad network.
	SendTimeout = 2 * time.Second
)
