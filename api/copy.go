package api

// CopyRequest requests a copy of a donor's data.
type CopyRequest struct {
	Engine   string `json:"engine"`
	Throttle int64  `json:"throttle,omitempty"` // bytes of data per second; 0: no limit
}

// CopyEnd is sent only after the copy tool has succeeded. The recipient compares it with what it
// has received.
type CopyEnd struct {
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
	Server string `json:"server"` // version of the donor's server
}
