package flavor

import (
	"context"
	"time"
)

// Replication controls the replication channel and its receiver.
type Replication interface {
	// StartReplica returns the statement that starts replication threads.
	StartReplica(Threads) string
	// StopReplica returns the statement that stops replication threads.
	StopReplica(Threads) string
	// ResetReplica returns the statement that removes all channels and their relay logs.
	ResetReplica() string
	// CreateChannel returns the statement that sets up a channel with GTID auto-positioning. If verify
	// is nil, any source that has TLS is accepted.
	CreateChannel(src Source, verify *TLS) string
	// RepointChannel returns the statement that changes the source and leaves the applier's options alone.
	RepointChannel(src Source, verify *TLS) string
	// SavedSource reads the source, account and options that the server has stored for its default channel.
	SavedSource(ctx context.Context, q Querier) (src Source, autoPosition bool, err error)
	// RestoreChannel returns the statement that recreates a channel from the settings that SavedSource
	// returned. It always turns auto-positioning on.
	RestoreChannel(src Source) string
	// Channel returns the connection settings of the default channel. Host is "" if there is none.
	Channel(ctx context.Context, q Querier) (Channel, error)
	// Receiver returns the state of the first receiver thread. It is ten times cheaper than reading the full Status.
	Receiver(ctx context.Context, q Querier) (Receiver, error)
	// InUnsafeHandshake reports whether a receiver is in a handshake with its source that must not be interrupted.
	InUnsafeHandshake(ctx context.Context, q Querier) (bool, error)
}

// Threads selects replication threads.
type Threads int

// The replication threads.
const (
	BothThreads Threads = iota
	ReceiverThread
	ApplierThread
)

// Source holds the address and account of the server that a replica or a clone reads from.
type Source struct {
	Host     string
	Port     int
	User     string
	Password string
	// UUID is the server_uuid that the source should have, or empty if it is not known.
	UUID string `json:"-"`
	// NoTLS means that the source has no TLS. The password is then encrypted with the source's RSA key, which is not verified.
	NoTLS bool
	// Trust makes a replica verify the source's certificate. If it is nil, a new channel uses TLS without verification.
	Trust *Trust `json:"-"`
	// Heartbeat is how often an idle source sends a heartbeat to the replica. 0 means 250 ms.
	Heartbeat time.Duration
	// Probe means that the replica only tests its connection to this source, so its applier need not start.
	Probe bool `json:"-"`
	// Also holds further CHANGE REPLICATION SOURCE options, by name, as read by [Replication.SavedSource].
	Also map[string]string
}

// Trust holds the TLS settings with which a replica or a clone verifies its source's certificate.
type Trust struct {
	// CA holds the signing certificates in PEM, up to the root. If empty, any source with TLS is accepted.
	CA string
	// Named means that the source's certificate contains the source's address, so a replica verifies the address too.
	Named bool
	// Plain means that the source does not support TLS.
	Plain bool
	// Source identifies the source server. It stays the same when the certificate changes, and is safe in a file name.
	Source string
}

// HeartbeatPeriod returns Heartbeat, or its default.
func (src Source) HeartbeatPeriod() time.Duration {
	if src.Heartbeat > 0 {
		return src.Heartbeat
	}
	return 250 * time.Millisecond
}

// TLS holds the settings with which a replica verifies the certificate of its source.
type TLS struct {
	Enabled    bool
	CAFile     string // the CA certificate; if empty, any certificate is accepted
	VerifyName bool   // the certificate must name the source's address
}

// Channel holds the connection settings and connection state of a replication channel.
type Channel struct {
	Host       string
	Port       int
	TLS        TLS
	Connecting bool
	Error      ReplicaError
}

// Receiver is the state of a receiver thread.
type Receiver struct {
	State string // ON, OFF or CONNECTING; "" without a channel
	Acks  bool
	Error ReplicaError
}

// Bit returns the value of a boolean option of CHANGE REPLICATION SOURCE.
func Bit(on bool) string {
	if on {
		return "1"
	}
	return "0"
}
