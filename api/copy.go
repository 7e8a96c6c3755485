package api

import "ha/mysqlctl/gtid"

// CopyRequest requests a copy of a donor's data.
type CopyRequest struct {
	Engine   string `json:"engine"`
	Throttle int64  `json:"throttle,omitempty"` // the limit in bytes of data per second; 0 means no limit
}

// CopyEnd is the last message of a donor's data stream, sent only if the copy tool has succeeded. The recipient
// compares its size and checksum with the data received.
type CopyEnd struct {
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"` // empty if the tool's stream has its own checksums
	Server string `json:"server"` // version of the donor's server
	// Executed is the copy's executed set, if the tool does not record it in the copy.
	Executed *gtid.Set `json:"executed,omitempty"`
}
