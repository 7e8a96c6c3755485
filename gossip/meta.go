package gossip

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hashicorp/memberlist"
)

// Meta is the metadata that an agent publishes. Its encoding must fit in 512 bytes.
type Meta struct {
	ID      string `json:"i"`           // node id: random, kept with the Raft log
	Name    string `json:"n,omitempty"` // display name
	Addr    string `json:"a,omitempty"` // host:port on which the agent listens
	Cluster string `json:"c,omitempty"` // cluster id; empty until the agent belongs to one
	Version string `json:"v,omitempty"` // version of the ha program
	Witness bool   `json:"w,omitempty"` // true if the node has no MySQL server
	// Generation identifies the last recovery from a lost Raft majority, or is empty if the agent knows of none.
	Generation string `json:"r,omitempty"`
	// MACs lists, separated by spaces, the MAC addresses with which the agent announces virtual IPs.
	MACs string `json:"m,omitempty"`
}

// ErrMeta means that a Meta is invalid or too large.
var ErrMeta = errors.New("invalid gossip metadata")

// Validate returns [ErrMeta] if m has no ID or exceeds 512 bytes.
func (m Meta) Validate() error {
	_, err := m.encode()
	return err
}

func (m Meta) encode() ([]byte, error) {
	if m.ID == "" {
		return nil, fmt.Errorf("%w: no node id", ErrMeta)
	}
	b, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMeta, err)
	}
	if len(b) > memberlist.MetaMaxSize { // memberlist would panic on larger metadata
		return nil, fmt.Errorf("%w: %d bytes, more than %d", ErrMeta, len(b), memberlist.MetaMaxSize)
	}
	return b, nil
}

func decodeMeta(b []byte) (Meta, error) {
	var m Meta
	if err := json.Unmarshal(b, &m); err != nil {
		return Meta{}, fmt.Errorf("%w: %w", ErrMeta, err)
	}
	return m, nil
}
